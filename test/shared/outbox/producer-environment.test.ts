import { describe, expect, test } from 'vitest';
import { ConfigurationError } from '../../../shared/core/errors.ts';
import { postgresOutbox } from '../../../shared/engines/postgres/producer.ts';
import { sqlServerOutbox } from '../../../shared/engines/sqlserver/producer.ts';
import type { NewMessage, OutboxRow } from '../../../shared/message/message.ts';
import { createOutbox } from '../../../shared/outbox/producer.ts';
import { producerFromEnvironment } from '../../../shared/outbox/producer-environment.ts';

const store = { insert: async (_: object, rows: readonly OutboxRow[]) => new Set(rows.map(({ id }) => id)) };
const under = (limits?: string) =>
  createOutbox(
    store,
    producerFromEnvironment(limits === undefined ? {} : { RELAYBOX_DESTINATION_LIMITS: limits }),
  );
const message = (fields: Partial<NewMessage>): NewMessage => ({
  destination: 'orders',
  messageType: 'order.placed',
  payload: {},
  ...fields,
});
const text = (bytes: number) => message({ payload: 'x'.repeat(bytes) });

describe('RELAYBOX_DESTINATION_LIMITS, which grantProduce sets, decides what add refuses', () => {
  test("a queue refuses what exceeds SQS's limit or its own", async () => {
    const outbox = under('{"orders":{"type":"sqs"},"small":{"type":"sqs","maxBytes":1000}}');
    expect(await outbox.add({}, text(1_040_000))).toMatchObject({ added: true });
    await expect(outbox.add({}, text(1_048_577))).rejects.toMatchObject({ field: 'payload' });
    await expect(outbox.add({}, { ...text(1_000), destination: 'small' })).rejects.toMatchObject({
      limit: expect.stringContaining('1000 bytes'),
    });
  });

  test('an event bus refuses a detail type over 128 characters', async () => {
    const outbox = under('{"orders":{"type":"eventbridge"}}');
    await expect(outbox.add({}, message({ messageType: 't'.repeat(129) }))).rejects.toMatchObject({
      field: 'messageType',
    });
    expect(await outbox.add({}, message({ messageType: 't'.repeat(128) }))).toMatchObject({ added: true });
  });

  test('without it, the strictest common limits hold', async () => {
    for (const outbox of [under(), under('{}')]) {
      await expect(outbox.add({}, text(1_040_000))).rejects.toMatchObject({ field: 'payload' });
    }
  });

  test('a near miss of a listed destination is refused, and any other is added', async () => {
    const outbox = under('{"orders":{"type":"sqs"}}');
    await expect(outbox.add({}, message({ destination: 'ordres' }))).rejects.toThrow('did you mean orders?');
    const unlisted = [message({ destination: 'constructor' }), message({ destination: 'constructor' })];
    expect(await outbox.add({}, unlisted)).toMatchObject([{ added: true }, { added: true }]);
  });

  test("a later release's field is ignored, and the known limits hold", async () => {
    const outbox = under('{"orders":{"type":"sqs","maxBytes":1000,"maxHeaders":3}}');
    expect(await outbox.add({}, text(10))).toMatchObject({ added: true });
    await expect(outbox.add({}, text(1_000))).rejects.toMatchObject({ field: 'payload' });
  });

  test.each([
    ['no JSON', 'no JSON'],
    ['a number', '7'],
    ['a destination that is a text', '{"orders":"sqs"}'],
    ['an unknown transport', '{"orders":{"type":"kafka"}}'],
    ['a limit of nothing', '{"orders":{"type":"sqs","maxBytes":0}}'],
  ])('%s is refused, and the variable is named', (_, limits) => {
    expect(() => under(limits)).toThrow(ConfigurationError);
    expect(() => under(limits)).toThrow(/RELAYBOX_DESTINATION_LIMITS/);
  });
});

test('an outbox refuses a misspelt option', () => {
  const options: object = { serialiseKeys: true };
  expect(() => postgresOutbox(options)).toThrow(/serialiseKeys.*serializeKeys/);
  expect(() => sqlServerOutbox(options)).toThrow(/serialiseKeys.*serializeKeys/);
});

test('an outbox refuses a misspelt limit in its options', () => {
  const options: object = { destinations: { orders: { type: 'sns', maxbytes: 2048 } } };
  expect(() => postgresOutbox(options)).toThrow(/maxbytes.*maxBytes/);
});
