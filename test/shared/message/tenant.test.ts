/** A message's tenant in `add`, on the wire and in a mapping. */
import { describe, expect, test } from 'vitest';
import { z } from 'zod';
import { defineMessages, type NewMessage } from '../../../shared/index.ts';
import { toEventBridge } from '../../../shared/message/envelope/eventbridge.ts';
import { type Mapping, mapRecord } from '../../../shared/message/envelope/mapping.ts';
import type { SqsRecord } from '../../../shared/message/envelope/record.ts';
import { toSqs } from '../../../shared/message/envelope/sqs.ts';
import { formats, room, transports } from '../../../shared/message/limits.ts';
import { toOutboxRow } from '../../../shared/message/validate.ts';
import {
  eventBridgeEvent,
  snsEvent,
  sqsEvent,
  testMessage,
  testTools,
} from '../../../shared/testing/index.ts';

const usual = { destination: 'orders', messageType: 'placed', payload: {} };
const invalid = [
  7,
  '',
  't'.repeat(201),
  ' secret',
  'secret\n',
  'secret\u0007.',
  'undefined',
  'secret:[object Object]',
];

describe('add', () => {
  const schema = z.object({ shop: z.string().optional() });
  const messages = defineMessages({ placed: { destination: 'orders', schema, tenant: ({ shop }) => shop } });

  test.each(invalid)('refuses an invalid tenant (%#)', async (tenant) => {
    const adding = testTools().outbox.add({ ...usual, tenant: tenant as string });
    await expect(adding).rejects.toMatchObject({ name: 'MessageRefused', field: 'tenant' });
  });

  test("takes the catalogue's tenant, unless the message has its own", async () => {
    const { outbox, added } = testTools({ messages });
    const placed = { messageType: 'placed', payload: { shop: 'a' } } as const;
    await outbox.add([placed, { ...placed, tenant: 'mine' }, { ...placed, payload: {} }]);
    expect(added()).toMatchObject([{ tenant: 'a' }, { tenant: 'mine' }, {}]);
    expect(added()[2]).not.toHaveProperty('tenant');
  });

  test('derives the tenant from the payload that a late schema has changed in place', async () => {
    async function validate(value: unknown) {
      const payload = value as { shop?: string | undefined };
      payload.shop = payload.shop === 'test' ? undefined : payload.shop?.toLowerCase();
      return { value };
    }
    const changing = { '~standard': { version: 1, vendor: 'test', validate } } as const;
    const placed = { schema: changing, tenant: (payload) => payload.shop };
    const { outbox, added } = testTools({ messages: defineMessages({ placed }) });
    await outbox.add(
      ['A', 'B', 'test'].map((shop) => ({ ...usual, messageType: 'placed' as const, payload: { shop } })),
    );
    expect(added().map(({ tenant }) => tenant)).toEqual(['a', 'b', undefined]);
  });

  test('passes on the tenant of a received message that is spread into a new one', async () => {
    const { outbox, added } = testTools();
    await outbox.add({ ...testMessage({ tenant: 'a', payload: {} }), destination: 'orders' } as NewMessage);
    expect(added()).toMatchObject([{ tenant: 'a' }]);
  });
});

function read(record: SqsRecord | undefined, mapping?: Mapping) {
  const result = mapRecord(record as SqsRecord, mapping);
  return 'messages' in result ? result.messages[0] : result.unreadable;
}

function outgoing(fields: Partial<NewMessage>) {
  const row = toOutboxRow({ ...usual, ...fields }, undefined);
  return { row, message: { ...row, headers: row.headers ?? {}, replay: 0 } };
}

describe('on the wire', () => {
  const routes = Object.entries({ sqsEvent, snsEvent, eventBridgeEvent });

  test.each(routes)(
    'the tenant arrives by %s in each format, apart from the key and the headers',
    (_, send) => {
      for (const format of formats) {
        const sent = { payload: {}, headers: { tenant: 'own' } };
        for (const tenant of ['acme', '"Müller" 🙂']) {
          const [record] = send({ ...sent, tenant }, { format }).Records;
          expect(read(record)).toMatchObject({ tenant, partitionKey: null, headers: { tenant: 'own' } });
        }
        expect(read(send(sent, { format }).Records[0])).not.toHaveProperty('tenant');
      }
    },
  );

  test('it is an attribute of its own, and a member of the metadata', () => {
    const { message } = outgoing({ tenant: 'acme' });
    const { attributes } = toSqs(message, { source: 'shop', fifo: false });
    expect(attributes).toMatchObject({ 'relaybox-tenant': 'acme' });
    expect(attributes).not.toHaveProperty('relaybox-headers');
    expect(JSON.parse(toEventBridge(message, { source: 'shop' }).detail).metadata.tenant).toBe('acme');
  });

  test('it is the group of a standard queue, and never that of a FIFO queue', () => {
    const id = crypto.randomUUID();
    const group = (fifo: boolean, fields: Partial<NewMessage>) =>
      toSqs(outgoing({ id, tenant: 'acme', ...fields }).message, { source: 'shop', fifo }).groupId;
    expect([group(false, {}), group(false, { partitionKey: 'k' })]).toEqual(['acme', 'acme']);
    expect(group(false, { tenant: 'Müller & Söhne' })).toMatch(/^[0-9a-f]{64}$/);
    expect([group(true, {}), group(true, { partitionKey: 'k' })]).toEqual([id, 'k']);
  });

  test('add counts its bytes as each broker does', () => {
    const longest = {
      correlationId: 'c',
      partitionKey: 'k',
      headers: { traceparent: 't'.repeat(room.traceparent) },
    };
    const { row, message } = outgoing({ ...longest, tenant: '🙂'.repeat(200) });
    const target = { source: 's'.repeat(room.source), fifo: false };
    expect(toSqs(message, target).bytes).toBeLessThanOrEqual(transports.sqs.bytesOf(row));
    expect(toSqs(message, { ...target, broker: 'SNS' }).bytes).toBeLessThanOrEqual(
      transports.sns.bytesOf(row),
    );
    expect(toEventBridge(message, target).bytes).toBeLessThanOrEqual(transports.eventbridge.bytesOf(row));
  });

  test("neither a group nor a CloudEvent's extension becomes one", () => {
    const body = JSON.stringify({ specversion: '1.0', id: '1', source: 's', type: 't', tenant: 'a' });
    const message = read({ messageId: '1', body, attributes: { MessageGroupId: 'g' } });
    expect(message).toMatchObject({ headers: { tenant: 'a' } });
    expect(message).not.toHaveProperty('tenant');
  });
});

describe('a mapping', () => {
  const [record] = sqsEvent({ tenant: 'sent', payload: {} }).Records;
  const mapped = (change: object) => read(record, (_, { message }) => message && { ...message, ...change });

  test("keeps, replaces or removes the sender's tenant", () => {
    expect([mapped({}), mapped({ tenant: 'mine' })]).toMatchObject([{ tenant: 'sent' }, { tenant: 'mine' }]);
    expect(mapped({ tenant: null })).not.toHaveProperty('tenant');
    expect(read(record, () => ({ id: '1', messageType: 't', payload: {} }))).not.toHaveProperty('tenant');
  });

  test.each(invalid)(
    'makes the record unreadable by an invalid tenant, which is not quoted (%#)',
    (tenant) => {
      expect(mapped({ tenant })).toEqual({ reason: expect.stringMatching(/its tenant (?!.*secret)/) });
    },
  );
});
