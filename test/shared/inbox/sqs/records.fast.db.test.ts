import { describe, expect, test, vi } from 'vitest';
import { Deadline } from '../../../../shared/core/deadline.ts';
import { consumeRecords } from '../../../../shared/inbox/sqs/consume.ts';
import { ingest as store } from '../../../../shared/inbox/sqs/ingest.ts';
import { reread } from '../../../../shared/inbox/sqs/reread.ts';
import { sqsConsumerFor } from '../../../../shared/lambda/functions/sqs-consumer.ts';
import type { Mapping } from '../../../../shared/message/envelope/mapping.ts';
import type { SqsRecord } from '../../../../shared/message/envelope/record.ts';
import { snsEvent, sqsEvent } from '../../../../shared/testing/index.ts';
import { lambdaEngine } from '../../../support/engine/lambda.ts';
import { receivingFunctions, recordOf } from '../../../support/engine/receiving.ts';
import { LONG_MS } from '../../../support/patience.ts';
import { recorder } from '../../../support/recorder.ts';

const { db, settings, ingest, handle, consume } = await receivingFunctions();

const cloudEvent = (fields: object = {}) =>
  recordOf({ specversion: '1.0', id: '1', source: '/a', type: 't', data: 1, ...fields });
const idsOf = (messages: readonly { id: string }[]) => messages.map(({ id }) => id);
const numbers = (length: number) => Array.from({ length }, (_, n) => String(n));
const downUrl = Object.assign(new URL(db.url), { port: '1' }).href;

describe('one id from two senders is two messages', () => {
  test('for EventBridge events that have the shape of ours', async () => {
    const events = ['shop.berlin', 'shop.paris'].flatMap((source) =>
      [{ id: '1' }, { id: '2', relaybox: '1' }].map((metadata) =>
        recordOf({ id: 'e', source, 'detail-type': 't', detail: { metadata, data: 1 } }),
      ),
    );
    const { seen } = await consume({ Records: events });
    expect(seen.map(({ source, id }) => `${source} ${id}`)).toEqual([
      'shop.berlin e',
      'shop.berlin 2',
      'shop.paris e',
      'shop.paris 2',
    ]);
  });

  const sources = [{}, { source: '/b' }, { source: '/', id: 'a1' }, { source: '/'.repeat(5_000) }];
  const event = { Records: sources.map(cloudEvent) };
  const passOn: Mapping = (_, { message }) => message && { ...message, payload: 2 };

  test.each([
    ['for CloudEvents', {}, ['1', '1', '1', 'a1']],
    ['for CloudEvents that a mapping passes on', { mapping: passOn }, ['1', '1', '1', 'a1']],
    ['unless the id alone is chosen as the identity', { cloudEventIdentity: 'id' }, ['1', 'a1']],
  ] as const)('%s', async (_, options, ids) => {
    await ingest(event, options);
    expect(idsOf(await handle('t')).sort()).toEqual(ids);
    expect(idsOf((await consume(event, { ...options, source: 'partner' })).seen).sort()).toEqual(ids);
  });
});

describe('a type that the inbox does not list', () => {
  const hasHandler = (type: string) => type !== 'viewed';
  const listing = (...messageTypes: string[]) =>
    ({
      store: db.inbox,
      consumer: '',
      source: 'partner',
      messageTypes,
      hasHandler,
      leaseMs: LONG_MS,
    }) as const;
  const stored = async () => (await db.rows('inbox')).map((row) => `${row.message_type} ${row.state}`).sort();
  const requeue = () => db.update('inbox', { state: 0, processed_at_utc: null }, { state: 3 });

  test('is dropped if it has no handler', async () => {
    await store([cloudEvent({ type: 'viewed' })], listing('placed'));
    expect(await stored()).toEqual([]);
  });

  test('is kept as unreadable if it has a handler, and runs only after a listing and a requeue', async () => {
    const refund = cloudEvent({ type: 'refund' });
    expect(await store([refund], listing('placed'))).toEqual({ batchItemFailures: [] });
    await requeue();
    await reread(listing('placed'));
    expect(await db.rows('inbox')).toMatchObject([
      { message_type: 'relaybox.unreadable', state: 3, last_error: expect.stringContaining('messageTypes') },
    ]);

    await requeue();
    await reread(listing('placed', 'refund'));
    await store([refund], listing('placed', 'refund'));
    expect(idsOf(await handle('refund'))).toEqual(['1']);
  });

  describe('on a queue that no topic or bus feeds', () => {
    const direct = (...types: string[]) => ({ ...listing(...types), fedDirectly: true });
    const viewed = { messageType: 'viewed', payload: {} };

    test("is kept if it is a relay's, and runs once after a listing, although it was sent twice", async () => {
      const id = crypto.randomUUID();
      const twice = [1, 2].map(() => ({
        ...sqsEvent({ ...viewed, id }).Records[0],
        messageId: crypto.randomUUID(),
      }));
      await store(twice, direct('placed'));
      await requeue();
      await reread(direct('placed'));
      expect(await stored()).toEqual(['relaybox.unreadable 3', 'relaybox.unreadable 3']);

      await requeue();
      await reread(direct('placed', 'viewed'));
      expect(idsOf(await handle('viewed'))).toEqual([id]);
    });

    test("is dropped if it is another program's, or comes in a notification", async () => {
      await store([cloudEvent({ type: 'viewed' }), ...snsEvent(viewed).Records], direct('placed'));
      expect(await stored()).toEqual([]);
    });

    test('is dropped if a mapping drops it', async () => {
      await store(sqsEvent(viewed).Records, { ...direct('placed'), mapping: () => 'drop' });
      expect(await stored()).toEqual([]);
    });

    test('is still dropped by an sqsConsumer, whose list exists for that', async () => {
      const options = { messageTypes: ['placed'], settings: { ...settings, inboxFeed: 'direct' } } as const;
      expect(await consume(sqsEvent(viewed), options)).toMatchObject({ seen: [], failed: [] });
    });
  });

  test("keeps the whole record if a mapping makes it one of the record's messages", async () => {
    const mapping: Mapping = () => ['placed', 'refund'].map((id) => ({ id, messageType: id, payload: 1 }));
    await store([recordOf('both')], { ...listing('placed'), mapping });
    expect(await stored()).toEqual(['relaybox.unreadable 3']);
  });

  test("advises a discard only if that loses none of the record's other types", async () => {
    const mapping: Mapping = (_, { body }) =>
      body.split(',').map((id) => ({ id, messageType: id, payload: 1 }));
    await store([recordOf('refund'), recordOf('placed,refund')], { ...listing('placed'), mapping });
    const reasons = Object.fromEntries((await db.rows('inbox')).map((row) => [row.payload, row.last_error]));
    expect(reasons).toEqual({
      refund: expect.stringContaining('Otherwise discard the record'),
      'placed,refund': expect.stringContaining('Otherwise leave that type out in your mapping, and requeue'),
    });

    const corrected: Mapping = (_, { body }) =>
      body === 'refund' ? 'drop' : { id: 'placed', messageType: 'placed', payload: 1 };
    await requeue();
    await reread({ ...listing('placed'), mapping: corrected });
    expect(idsOf(await handle('placed'))).toEqual(['placed']);
  });
});

describe('a mapping', () => {
  const mapping: Mapping = (_, { body }) =>
    body === 'test' ? 'drop' : body.split(',').map((id) => ({ id, messageType: 't', payload: 1 }));
  const notification = (text: string) => recordOf({ Type: 'Notification', TopicArn: 'arn', Message: text });

  test('gets what SNS wrapped, and can drop a record or split it', async () => {
    const event = { Records: [notification('test'), notification('a,b'), recordOf('b,c')] };
    expect(await ingest(event, { mapping })).toEqual({ batchItemFailures: [] });
    expect((await db.rows('inbox')).map((row) => row.external_message_id)).toEqual(['a', 'b', 'c']);
    const { seen, failed } = await consume(event, { mapping });
    expect([idsOf(seen), failed]).toEqual([['a', 'b', 'c'], []]);
  });

  test.each([
    ['a,a', 'the same id'],
    ['a,', 'no id'],
  ])('stores no part of the invalid list %j', async (body, reason) => {
    await ingest({ Records: [recordOf(body)] }, { mapping });
    expect(await db.rows('inbox')).toMatchObject([
      { payload: body, last_error: expect.stringContaining(reason) },
    ]);
  });

  test('that splits a record makes a consumer resume at the message that failed', async () => {
    const ran: string[] = [];
    const consumer = sqsConsumerFor(lambdaEngine)({ mapping, settings }, ({ id }) => {
      if (ran.push(id) === 2) throw new Error('not yet');
    });
    const event = { Records: [recordOf('a,b,c')] };
    expect((await consumer(event)).batchItemFailures).toHaveLength(1);
    expect((await consumer(event)).batchItemFailures).toEqual([]);
    expect(ran).toEqual(['a', 'b', 'b', 'c']);
  });

  test("can use SQS's id for a requeued record, although the unreadable row has that id too", async () => {
    const record = recordOf('plain');
    const bySqsId: Mapping = ({ messageId: id }) => ({ id, messageType: 't', payload: 1 });
    await ingest({ Records: [record] });
    await db.update('inbox', { state: 0, processed_at_utc: null }, { state: 3 });
    await ingest({}, { mapping: bySqsId });
    await ingest({ Records: [record] }, { mapping: bySqsId });
    expect(idsOf(await handle('t'))).toEqual([record.messageId]);
  });

  test('sees requeued records as they first arrived, and their FIFO group keeps its order', async () => {
    const records = numbers(60).map((id) =>
      recordOf(id, {
        eventSourceARN: 'arn:aws:sqs:eu-west-1:111122223333:orders.fifo',
        attributes: { MessageGroupId: 'g', SentTimestamp: '1700000000000' },
        messageAttributes: {
          seal: { dataType: 'Binary', binaryValue: 'AAE=' },
          n: { dataType: 'Number', stringValue: id },
        },
      }),
    );
    await ingest({ Records: records });
    await db.update('inbox', { state: 0, processed_at_utc: null }, { state: 3 });
    const seen: SqsRecord[] = [];
    await ingest(
      {},
      {
        mapping: (record, opened) => {
          seen.push(record);
          return mapping(record, opened);
        },
      },
    );
    expect(seen).toEqual(records);
    expect(await handle('t')).toMatchObject(numbers(60).map((id) => ({ id, partitionKey: 'g' })));
  });
});

test('a malformed record costs only itself', async () => {
  const event = {
    Records: [
      { messageId: 'no-body' },
      null,
      { messageId: 'number', body: 7, messageAttributes: { a: null }, attributes: null },
      cloudEvent(),
    ],
  };
  // SQS delivers only text, so a middleware has parsed the number.
  expect(await ingest(event)).toEqual({ batchItemFailures: [{ itemIdentifier: 'number' }] });
  expect((await db.rows('inbox')).map(({ state }) => state)).toEqual([3, 0]);
  expect(await consume(event)).toMatchObject({ seen: [{ id: '1' }], failed: ['no-body', 'number'] });
});

test('a consumer that starts while the database is down reports its records instead of throwing', async () => {
  const consumer = sqsConsumerFor(lambdaEngine)(
    { settings: { ...settings, database: { url: downUrl } } },
    () => undefined,
  );
  expect((await consumer({ Records: [cloudEvent(), cloudEvent()] })).batchItemFailures).toHaveLength(2);
});

describe.each(['ingest', 'a consumer'])('%s', (kind) => {
  async function receive(records: readonly SqsRecord[], options: object = {}) {
    const recorded = recorder();
    const lanes = new Set<string | undefined>();
    const count: typeof recorded.count = (metric, value, lane) => {
      lanes.add(lane);
      recorded.count(metric, value);
    };
    const all = { store: db.inbox, consumer: '', source: 's', telemetry: { ...recorded, count }, ...options };
    const consumer = { handler: () => undefined, deadline: Deadline.in(60_000) };
    const response = await (kind === 'ingest'
      ? store(records, all)
      : consumeRecords(records, { ...consumer, ...all }));
    return { ...recorded, lanes: [...lanes], failures: response.batchItemFailures.length };
  }

  const forged = numbers(100).map((id) => cloudEvent({ id, type: `!${id}` }));

  test('makes neither a metric lane nor a log line for each forged type', async () => {
    const { lanes, lines, counts } = await receive([...forged, ...forged]);
    expect(lanes).toEqual([kind === 'ingest' ? 'relaybox.unhandled' : 'consumer:default']);
    expect([counts.Duplicates, lines.length]).toEqual([100, 21]);
  });

  test('acknowledges and counts the types that are not on its list, and stores none of them', async () => {
    const { failures, counts, lanes } = await receive([...forged, cloudEvent()], { messageTypes: ['t'] });
    expect([failures, counts.Dropped]).toEqual([0, 100]);
    expect(lanes).toEqual([expect.any(String), 't']);
    expect(await db.count(kind === 'ingest' ? 'inbox' : 'receipts')).toBe(1);
  });

  test('reports a known id with another type or payload, and only ingest can keep the other type', async () => {
    await receive([cloudEvent()]);
    const { counts, lines, failures } = await receive([
      cloudEvent(),
      cloudEvent({ type: 'other' }),
      cloudEvent({ data: 2 }),
    ]);
    const differing =
      kind === 'ingest' ? { Failed: 1, DuplicatesThatDiffer: 1 } : { DuplicatesThatDiffer: 2 };
    expect([failures, counts]).toEqual([0, { Duplicates: 1, ...differing }]);
    expect(lines.filter((line) => line.includes('different type or payload'))).toHaveLength(
      differing.DuplicatesThatDiffer,
    );
  });

  test('keeps payloads, secrets and huge fields out of logs and reasons', async () => {
    const huge = 'x'.repeat(900_000);
    const mapping: Mapping = ({ body }) => {
      if (body === 'connect') throw new Error(`postgres://app:hunter2@db/app ${huge}`);
      return void JSON.parse(body);
    };
    const encoding = recordOf({ metadata: { relaybox: '1', encoding: `hunter2${huge}` }, data: 1 });
    const long = cloudEvent({ id: huge });
    const { lines } = await receive([encoding, recordOf('connect'), recordOf('hunter2'), long, long], {
      mapping,
    });
    expect(lines).toHaveLength(4);
    expect(lines.join()).toContain(`"sqsMessageId":"${encoding.messageId}"`);
    for (const text of [...lines, ...(await db.rows('inbox')).map((row) => String(row.last_error))]) {
      expect(text.length).toBeLessThan(4_500);
      expect(text.includes('hunter2')).toBe(false);
    }
  });

  test('stops at the first sign of an outage, with one log line and a count', async () => {
    const { inbox } = db.instance({ url: downUrl });
    const down = { ...inbox, begin: vi.fn(inbox.begin), ingest: vi.fn(inbox.ingest) };
    const { failures, counts, lines } = await receive(
      numbers(5_000).map((id) => cloudEvent({ id })),
      { store: down },
    );
    expect([failures, counts.NotStored, lines.length]).toEqual([5_000, 5_000, 1]);
    expect(down.begin.mock.calls.length + down.ingest.mock.calls.length).toBeLessThanOrEqual(4);
  });
});
