/** Runs the guides' recipes, taken from their pages, on input that real senders produce. */
import { createHmac, randomUUID } from 'node:crypto';
import pg from 'pg';
import { afterAll, afterEach, beforeEach, describe, expect, inject, onTestFinished, test, vi } from 'vitest';
import { massTransit } from '../../examples/mappings/mass-transit.ts';
import { nServiceBus } from '../../examples/mappings/n-service-bus.ts';
import { warnOnce } from '../../shared/core/warn.ts';
import { messageId } from '../../shared/index.ts';
import { createIngest, inboxHandler, withTransaction } from '../../shared/lambda/postgres/index.ts';
import { testRelaybox } from '../../shared/testing/index.ts';
import { extract } from '../support/guides.ts';

// The real one speaks once per process, which would hide a warning from every later test.
vi.mock('../../shared/core/warn.ts');

const box = await testRelaybox({
  url: inject('postgresUrl'),
  migrations: `
    CREATE TABLE ledger (payment_id text, cents int);
    CREATE TABLE old_outbox (id bigint, type text, aggregate_id bigint, payload jsonb, sent_at timestamptz)`,
});
Object.assign(process.env, {
  RELAYBOX_DATABASE_URL: box.url,
  POWERTOOLS_LOG_LEVEL: 'SILENT',
  POWERTOOLS_METRICS_DISABLED: 'true',
});
beforeEach(() => box.reset().then(() => vi.mocked(warnOnce).mockClear()));
afterEach(() => expect(warnOnce).not.toHaveBeenCalled());
afterAll(() => box.close());

const foreign = (name: string) => import(`${extract('receive-foreign-events')}/${name}.ts`);
const migrate = (name: string) => import(`${extract('migrate')}/${name}.ts`);

/** JavaScript rounds the first, and happens to print the second as it is. */
const [BIG, ROUND] = ['820982911946154508', '731904428815560200'];
const eventOf = (bodies: readonly unknown[]) => ({
  Records: bodies.map((body) => ({
    messageId: randomUUID(),
    body: typeof body === 'string' ? body : JSON.stringify(body),
  })),
});
const stored = () =>
  box.query<{ id: string; payload: string; state: number }>(
    'SELECT external_message_id AS id, payload, state FROM inbox_messages ORDER BY sequence',
  );

describe('the webhook', () => {
  async function post(body: string | Buffer): Promise<number> {
    const { api } = await foreign('webhook');
    const headers = { 'x-signature': createHmac('sha256', 'k').update(body).digest('hex') };
    return (await api('k').request('/webhooks/payments', { method: 'POST', body, headers })).status;
  }

  test.each(['', ' \n', undefined])('does not start with the secret %j', async (secret) => {
    const { api } = await foreign('webhook');
    expect(() => api(secret)).toThrow(/secret/);
  });

  test.each([
    ['a numeric id', '"id":0,"data":1', '0', '1'],
    ['large ids', `"id":${BIG},"data":[${BIG},${ROUND}]`, BIG, `["${BIG}",${ROUND}]`],
    ['a large id that needs no rounding', `"id":${ROUND},"data":{}`, ROUND, '{}'],
    ['no data', '"id":"a"', 'a', 'null'],
    ['wide characters', '"id":"€","data":"😀"', '€', '"😀"'],
  ])('stores an event with %s, also behind a byte-order mark', async (_, fields, id, payload) => {
    const body = `{"type":"payment.made",${fields}}`;
    expect([await post(body), await post(`\uFEFF${body}`)]).toEqual([204, 204]);
    expect(await stored()).toEqual([{ id, payload, state: 0 }]);
  });

  test('answers 400 to a signed body that is no event', async () => {
    const ids = [undefined, null, '', {}, 'x'.repeat(301)];
    const events = ids.map((id) => JSON.stringify({ id, type: 'payment.made' }));
    for (const body of [...events, '', 'null', 'a=1', Buffer.from([0xff])])
      expect(await post(body)).toBe(400);
    expect(await stored()).toEqual([]);
  });

  test('can store a body as a string, which its handler gets unchanged', async () => {
    const payload = `{ "transfer": ${BIG} }`;
    await withTransaction(({ inbox }) => inbox.add({ source: 's', id: '1', messageType: 'raw', payload }));
    const handle = vi.fn();
    await box.runUntilIdle({ handlers: [inboxHandler({ messageType: 'raw' }, handle)] });
    expect(handle.mock.calls[0]?.[0].payload).toBe(payload);
    expect(warnOnce).toHaveBeenCalledExactlyOnceWith(
      expect.stringContaining('a string that contains JSON'),
      expect.objectContaining({ code: 'RELAYBOX_JSON_STRING' }),
    );
    vi.mocked(warnOnce).mockClear();
  });
});

describe('the mappings', () => {
  /** Every body arrives twice. */
  async function ingest(name: string, bodies: readonly unknown[]) {
    const mappings = { ...(await foreign('mappings')), massTransit, nServiceBus };
    const ingest = createIngest({ source: 'outside', mapping: mappings[name] });
    expect(await ingest(eventOf([...bodies, ...bodies]))).toEqual({ batchItemFailures: [] });
    return await stored();
  }

  test('s3 stores each event of an object once, with or without a sequencer', async () => {
    const event = (eventName: string, object: object, rest: object = {}) => ({
      Records: [
        {
          eventName,
          eventTime: '2026-03-01T10:00:00.000Z',
          s3: { bucket: { name: 'scans' }, object: { key: 'a+b%2B%E2%82%AC.pdf', ...object } },
          ...rest,
        },
      ],
    });
    const events = [
      event('ObjectCreated:Put', { sequencer: '0A' }),
      event('ObjectRestore:Post', { sequencer: '0A' }),
      event('ObjectRestore:Completed', { sequencer: '0A' }),
      event('ObjectTagging:Put', {}, { responseElements: { 'x-amz-request-id': '1' } }),
      event('ObjectTagging:Put', {}, { responseElements: { 'x-amz-request-id': '2' } }),
      event('ObjectAcl:Put', { sequencer: null }),
      event('ObjectAcl:Put', {}, { eventTime: '2026-03-01T10:00:00.001Z' }),
      event('LifecycleTransition', { versionId: '1' }),
      event('LifecycleTransition', { versionId: '2' }),
    ];
    const rows = await ingest('s3', [{ Event: 's3:TestEvent' }, ...events]);
    expect(rows).toMatchObject(
      events.map(() => ({ state: 0, payload: '{"bucket":"scans","key":"a b+€.pdf"}' })),
    );
    expect(rows[0]?.id).toBe(messageId('scans', 'a+b%2B%E2%82%AC.pdf', '0A'));
  });

  test('massTransit keeps large ids, and needs no conversation', async () => {
    const body = `{"messageId":"m","conversationId":null,"messageType":["urn:message:Paid"],"message":{"id":${BIG}}}`;
    expect(await ingest('massTransit', [body])).toEqual([{ id: 'm', payload: `{"id":"${BIG}"}`, state: 0 }]);
  });

  test('nServiceBus keeps a body as it came, and does not store an empty one for a body in S3', async () => {
    const headers = (id: string) => ({
      'NServiceBus.MessageId': id,
      'NServiceBus.EnclosedMessageTypes': 'Paid, Shop',
    });
    const payload = `{"id":${BIG},"sign":"€"}`;
    const rows = await ingest('nServiceBus', [
      { Headers: headers('small'), Body: Buffer.from(payload).toString('base64'), S3BodyKey: null },
      { Headers: headers('large'), Body: '', S3BodyKey: 'bodies/large' },
    ]);
    expect(rows).toMatchObject([{ id: 'small', payload, state: 0 }, { state: 3 }, { state: 3 }]);
  });

  test("byMetadataId tells large ids apart, and falls back on the event's id", async () => {
    const details = [
      `{"metadata":{"id":${BIG}},"data":{"id":${BIG}}}`,
      '{"metadata":{"id":820982911946154509},"data":"text"}',
      '{"metadata":{"id":0}}',
      '{"metadata":{},"data":1}',
      '{"metadata":{"id":null},"data":2}',
      '{}',
    ];
    const events = details.map(
      (detail, n) => `{"version":"0","id":"e${n}","source":"shop","detail-type":"paid","detail":${detail}}`,
    );
    const payloads = [`{"id":"${BIG}"}`, '"text"', 'null', ...details.slice(3)];
    expect(await ingest('byMetadataId', events)).toMatchObject(
      payloads.map((payload) => ({ payload, state: 0 })),
    );
  });
});

test('the ledger takes numeric and large ids once each, and leaves a payment without one', async () => {
  const { handler } = await migrate('ledger');
  const ids = ['7', BIG, '820982911946154509', ROUND];
  const event = eventOf([...[...ids, ...ids].map((id) => `{"paymentId":${id},"cents":1}`), { cents: 1 }]);
  expect((await handler(event, box.context())).batchItemFailures).toHaveLength(1);
  const rows = await box.query('SELECT payment_id FROM ledger');
  expect(rows.map((row) => row.payment_id).sort()).toEqual(ids.sort());
});

test('moving a backlog keeps large ids, and takes numeric and missing keys', async () => {
  const client = new pg.Client(box.url);
  await client.connect();
  onTestFinished(() => client.end());
  await client.query(`INSERT INTO old_outbox VALUES (1, 'a', 7, '{"id":${BIG}}'), (${BIG}, 'b', NULL, NULL)`);
  expect(await (await migrate('move-backlog')).moveBatch(client)).toBe(2);
  expect(await box.added()).toMatchObject([
    { partitionKey: '7', payload: { id: BIG } },
    { messageType: 'b', payload: null },
  ]);
});
