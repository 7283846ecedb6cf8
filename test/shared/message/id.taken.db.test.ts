/** An id belongs to one type and destination, and has all its parts, on every way in. */
import { describe, expect, test } from 'vitest';
import { messageId, parseJson } from '../../../shared/index.ts';
import { inboxHandlerFor } from '../../../shared/lambda/functions/inbox-handler.ts';
import { ingestFor } from '../../../shared/lambda/functions/ingest.ts';
import { sqsConsumerFor } from '../../../shared/lambda/functions/sqs-consumer.ts';
import { withTransactionFor } from '../../../shared/lambda/functions/with-transaction.ts';
import { withMessageContext } from '../../../shared/message/context.ts';
import type { Mapping } from '../../../shared/message/envelope/mapping.ts';
import { lambdaEngine } from '../../support/engine/lambda.ts';
import { operatingOn } from '../../support/engine/operations.ts';
import { receivingFunctions, recordOf } from '../../support/engine/receiving.ts';

const { db, settings } = await receivingFunctions();
const produce = (work) => withTransactionFor(lambdaEngine)(work, { settings });
const refusal = (text: string) => ({ name: 'MessageRefused', message: expect.stringContaining(text) });

const placed = { id: messageId('order'), destination: 'orders', messageType: 'order.placed', payload: 1 };
const job = { source: 'shop', id: 'order/1', messageType: 'charge', payload: 1 };
const send = (message) => produce(({ outbox }) => outbox.add(message));
const addJob = (message) => produce(({ inbox }) => inbox.add(message));

describe('outbox.add', () => {
  test.each([{ messageType: 'order.shipped' }, { destination: 'mail' }])(
    'refuses a stored id for %o, and the rest of its transaction is rolled back',
    async (other) => {
      await send(placed);
      const second = { ...placed, ...other };
      const shipping = produce(({ inbox, outbox }) => inbox.add(job).then(() => outbox.add(second)));
      await expect(shipping).rejects.toMatchObject(refusal('different for each type and destination'));
      expect([await db.count('outbox'), await db.count('inbox')]).toEqual([1, 0]);
      await send({ ...second, id: messageId(second.id, second.messageType, second.destination) });
      expect(await db.count('outbox')).toBe(2);
    },
  );

  test("refuses another tenant's id, in one list or later, and skips a repeat with or without the tenant", async () => {
    const of = (tenant?: string) => ({ ...placed, tenant });
    await expect(send([of(), of('a'), of('b')])).rejects.toMatchObject(refusal('different for each tenant'));
    await send(of('a'));
    await expect(send(of('A'))).rejects.toMatchObject(refusal('different for each tenant'));
    expect(await send([of('a'), of()])).toMatchObject([{ added: false }, { added: false }]);
    expect(await db.rows('outbox')).toMatchObject([{ tenant: 'a' }]);
  });

  test('skips a message with a tenant if its id was stored without one', async () => {
    await send(placed);
    expect(await send({ ...placed, tenant: 'a' })).toMatchObject({ added: false });
  });

  test("refuses another tenant's id in a replay too, which may rename a type", async () => {
    await send({ ...placed, tenant: 'a' });
    const replay = (change) =>
      produce(({ outbox }) =>
        withMessageContext({ headers: {}, replayed: true }, () => outbox.add({ ...placed, ...change })),
      );
    expect(await replay({ tenant: 'a', messageType: 'renamed' })).toMatchObject({ added: false });
    await expect(replay({ tenant: 'b' })).rejects.toMatchObject(refusal('different for each tenant'));
  });

  test('refuses one id for two types in a list', async () => {
    await expect(send([placed, { ...placed, messageType: 'b' }])).rejects.toMatchObject(refusal('both'));
    expect(await db.count('outbox')).toBe(0);
  });
});

describe('inbox.add', () => {
  test('refuses an id of another type, in one list or later', async () => {
    const refund = { ...job, messageType: 'refund' };
    await expect(addJob([job, refund])).rejects.toMatchObject(refusal('different for each type'));
    await addJob(job);
    await expect(addJob(refund)).rejects.toMatchObject(refusal('different for each type'));
    await addJob({ ...refund, id: 'refund/order/1' });
    expect(await db.count('inbox')).toBe(2);
  });

  test.each(['undefined', 'null', 'NaN', 'a:[object Object]:b'])('refuses the id %s', async (id) => {
    await expect(addJob({ ...job, id })).rejects.toMatchObject(refusal('fields that every message has'));
    expect(await db.count('inbox')).toBe(0);
  });

  test.each(['charge/undefined', 'null-attempt-1', 'order/NaN/charge'])(
    'takes the id %s and its repeat, but refuses it for another payload',
    async (id) => {
      expect([await addJob({ ...job, id }), await addJob({ ...job, id })]).toMatchObject([
        { added: true },
        { added: false },
      ]);
      await expect(addJob({ ...job, id, payload: 2 })).rejects.toMatchObject(refusal('another payload'));
    },
  );

  test.each(['order/1', 'annulled/1', 'nullable'])('skips another payload under the id %s', async (id) => {
    await addJob({ ...job, id });
    expect(await addJob({ ...job, id, payload: 2 })).toEqual({ id, added: false });
  });

  async function runWithSuccessor(successor: object) {
    await addJob({ ...job, maxRetries: 0 });
    await inboxHandlerFor(lambdaEngine)({ messageType: job.messageType, settings }, async (_, { inbox }) => {
      for (const _ of [1, 2]) await inbox.add({ ...job, delaySeconds: 3_600, ...successor });
    })({});
    return await db.rows('inbox');
  }

  test('a job that adds its own id is Failed, so its series does not end unseen', async () => {
    const last_error = expect.stringContaining('new for each run');
    expect(await runWithSuccessor({})).toMatchObject([{ state: 3, last_error }]);
  });

  test.each(['id', 'source', 'consumer'])('a job may add a successor with another %s', async (field) => {
    expect(await runWithSuccessor({ [field]: 'other' })).toMatchObject([{ state: 2 }, { state: 0 }]);
  });
});

describe('records from a queue', () => {
  const eventOf = (...bodies: unknown[]) => ({ Records: bodies.map((body) => recordOf(body)) });
  const asSent: Mapping = ({ body }) => JSON.parse(body);
  const ingest = (event: ReturnType<typeof eventOf>, mapping = asSent) =>
    ingestFor(lambdaEngine)({ mapping, settings })(event);
  const first = { id: 'order/1', messageType: 'placed', payload: [1], partitionKey: 'k' };

  /** Requeues the Failed messages of a type, and returns what their handler gets. */
  async function requeued(messageType: string) {
    await operatingOn(db).ask({ command: 'requeue', all: true, messageType, reason: 'new', by: 'test' });
    const seen: [string, unknown][] = [];
    await inboxHandlerFor(lambdaEngine)({ messageType, settings }, ({ id, payload }) => {
      seen.push([id, payload]);
    })({});
    return seen;
  }

  test('another type is stored once as Failed, without its key, and runs after a requeue', async () => {
    const second = { ...first, messageType: 'shipped', payload: [2] };
    for (const bodies of [[first, second, second], [second], [{ ...second, payload: [3] }]])
      expect(await ingest(eventOf(...bodies))).toEqual({ batchItemFailures: [] });
    expect(await db.rows('inbox')).toMatchObject([
      { state: 0, partition_key: 'k' },
      { state: 3, partition_key: null, last_error: expect.stringContaining('of the type placed') },
    ]);
    expect(await requeued('shipped')).toEqual([['order/1', [2]]]);
  });

  test('each payload under an id with a missing part is kept once, and gets an id of its own', async () => {
    const bodies = [1, 2, 3].map((n) => ({ ...first, id: 'order/undefined', payload: [n] }));
    for (const _ of [1, 2]) await ingest(eventOf(...bodies));
    expect((await db.rows('inbox')).map(({ state }) => state)).toEqual([0, 3, 3]);
    expect(new Map(await requeued('placed')).size).toBe(3);
  });

  test('an sqsConsumer leaves such a record on the queue, and skips a true repeat', async () => {
    const event = eventOf(...[1, 1, 2].map((n) => ({ ...first, id: 'order/null', payload: [n] })));
    const seen: unknown[] = [];
    const consumer = sqsConsumerFor(lambdaEngine)(
      { mapping: asSent, settings, parallelism: 1 },
      ({ payload }) => {
        seen.push(payload);
      },
    );
    expect(await consumer(event)).toEqual({
      batchItemFailures: [{ itemIdentifier: event.Records[2]?.messageId }],
    });
    expect(seen).toEqual([[1]]);
  });

  test('an unreadable record that is redelivered to a fixed mapping gets no second row', async () => {
    const event = eventOf('text');
    await ingest(event);
    await ingest(event, ({ messageId: id }) => ({ ...first, id }));
    expect(await db.rows('inbox')).toMatchObject([{ message_type: 'relaybox.unreadable' }]);
  });

  const idFrom =
    (read: (body: string) => string): Mapping =>
    ({ body }) => ({ ...first, id: read(body) });

  test.each<[string, string, (body: string) => string]>([
    ['a missing field', '{}', (body) => String(JSON.parse(body).id)],
    ['a rounded number', '{"id":1234567890123456789}', (body) => `order/${JSON.parse(body).id}`],
    ['a number with an exponent', '{"id":1234567890123456789012}', (body) => String(JSON.parse(body).id)],
    [
      'messageId() of a rounded number',
      '{"id":1234567890123456789}',
      (body) => messageId(JSON.parse(body).id),
    ],
  ])("a mapping's id from %s makes the record unreadable", async (_, body, read) => {
    await ingest(eventOf(body), idFrom(read));
    expect(await db.rows('inbox')).toMatchObject([
      { state: 3, message_type: 'relaybox.unreadable', payload: body },
    ]);
  });

  test('a long id that keeps its value is stored', async () => {
    await ingest(
      eventOf('{"id":1234567890123456789}'),
      idFrom((body) => String(parseJson<{ id: unknown }>(body).id)),
    );
    await ingest(
      eventOf('{"id":"01234567890123456"}'),
      idFrom((body) => String(Number(JSON.parse(body).id))),
    );
    const ids = (await db.rows('inbox', { state: 0 })).map((row) => row.external_message_id);
    expect(ids).toEqual(['1234567890123456789', '1234567890123456']);
  });
});
