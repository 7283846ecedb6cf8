import { once } from 'node:events';
import { afterAll, afterEach, beforeEach, describe, expect, test } from 'vitest';
import { z } from 'zod';
import {
  ConfigurationError,
  Rejected,
  RetryAfter,
  Throttled,
  Unavailable,
} from '../../../../shared/core/errors.ts';
import { inboxBatchHandlerFor } from '../../../../shared/lambda/functions/inbox-batch-handler.ts';
import { closeConnections } from '../../../../shared/lambda/runtime/connections.ts';
import { readSettings } from '../../../../shared/lambda/settings/environment.ts';
import { defineMessages } from '../../../../shared/message/catalogue.ts';
import { hang, stopClock } from '../../../support/clock.ts';
import { engine } from '../../../support/engine/engine.ts';
import { handlingOn } from '../../../support/engine/handling.ts';
import { lambdaEngine } from '../../../support/engine/lambda.ts';
import { not } from '../../../support/engine/values.ts';
import { handleTypes } from '../../../support/handle-types.ts';
import { inboxRow } from '../../../support/inbox-rows.ts';
import { until } from '../../../support/until.ts';

const inboxBatchHandler = inboxBatchHandlerFor(lambdaEngine);
const db = await engine.createDatabase();
afterAll(() => db.drop());
beforeEach(() => db.clear());
afterEach(closeConnections);

const defaults = {
  settings: readSettings({ RELAYBOX_DATABASE_URL: db.url }),
  messageType: 'order.placed',
  retry: { firstSeconds: 0 },
  parallelism: 1,
};
const ids = (count: number, prefix = 'm') => Array.from({ length: count }, (_, n) => `${prefix}${n}`);
const ingest = (names: readonly string[], fields = {}) =>
  db.inbox.ingest(names.map((externalMessageId) => inboxRow({ externalMessageId, ...fields })));
const unfinished = () =>
  db.rows('inbox', { state: not(2) }, { columns: ['external_message_id', 'state', 'retry_count'] });

/** A handler that writes each message's id and then calls `after`. It keeps the batches that it got. */
function writing(options = {}, after = (_names: string[], _context): unknown => undefined) {
  const batches: string[][] = [];
  const attempts = new Map<string, number>();
  const handler = inboxBatchHandler({ ...defaults, ...options }, async (messages, context) => {
    const names = messages.map(({ id }) => id);
    batches.push(names);
    for (const { id, attempt } of messages) attempts.set(id, attempt);
    for (const name of names) await db.effects.write(context.tx, name);
    await after(names, context);
  });
  return { handler, batches, attempts };
}

const throwsOn = (bad: string, error: Error) => (names: string[]) => {
  if (names.includes(bad)) throw error;
};

describe('a batch', () => {
  test('holds up to batchSize messages in their order, and does not wait to fill up', async () => {
    await ingest(ids(12));
    const { handler, batches } = writing({ batchSize: 5 });
    expect(await handler({})).toMatchObject({ claimed: 12, handled: 12, workLeft: false });
    expect(batches).toEqual([ids(5), ids(10).slice(5), ids(12).slice(10)]);
    expect(await db.effects.all()).toEqual(ids(12));
    expect(await unfinished()).toEqual([]);
  });

  test('takes its payloads and their types from a catalogue', async () => {
    await ingest(['a']);
    const schema = z.object({ orderId: z.coerce.number() });
    const messages = defineMessages({ 'order.placed': { destination: 'orders', schema } });
    const seen: unknown[] = [];
    await inboxBatchHandler({ ...defaults, messages }, (batch) => seen.push(batch[0].payload))({});
    expect(seen).toEqual([{ orderId: 1 }]);
  });

  test('gives what it adds the highest hop count, and a correlation id only if all share it', async () => {
    const row = (hops: string, correlationId: string) =>
      inboxRow({ headers: { 'relaybox-hops': hops }, correlationId });
    await db.inbox.ingest([row('2', 'x'), row('7', 'y'), row('1', 'z'), row('1', 'z')]);
    const add = (_, { outbox }) => outbox.add({ destination: 'events', messageType: 'counted', payload: 1 });
    await writing({ batchSize: 2 }, add).handler({});
    const added = await db.rows('outbox', {}, { columns: ['headers', 'correlation_id'] });
    expect(
      added.map(({ headers, correlation_id }) => [headers['relaybox-hops'], correlation_id]).sort(),
    ).toEqual([
      ['2', 'z'],
      ['8', null],
    ]);
  });

  test('does not pass the hop count of a loop on to what it adds for other messages', async () => {
    const row = (id: string, hops: string) =>
      inboxRow({ externalMessageId: id, partitionKey: 'k', headers: { 'relaybox-hops': hops } });
    await db.inbox.ingest([row('a', '1'), row('b', '1'), row('loops', '64'), row('c', '1')]);
    const add = (names: string[], { outbox }) =>
      outbox.add(names.map((messageType) => ({ destination: 'events', messageType, payload: 1 })));
    await writing({}, add).handler({});
    const added = await db.rows('outbox', {}, { columns: ['message_type', 'headers'] });
    const hops = Object.fromEntries(added.map((row) => [row.message_type, row.headers['relaybox-hops']]));
    expect(hops).toEqual({ a: '2', b: '2', loops: '65', c: '2' });
    expect(await db.effects.all()).toEqual(['a', 'b', 'loops', 'c']);
  });

  const send = async ({ id }) => (id === 'm1' ? Promise.reject(new Error('refused')) : undefined);
  test.each([
    ['promises that it did not await', (messages) => messages.map(send), 3],
    ['a rejection among settled promises', (messages) => Promise.allSettled(messages.map(send)), 1],
    [
      'an error among results',
      (messages) => Promise.all(messages.map((one) => send(one).catch((e) => e))),
      1,
    ],
  ])('does not count as handled if the handler returns %s', async (_, handle, failed) => {
    await ingest(ids(3));
    const report = await inboxBatchHandler({ ...defaults, maxRetries: 0 }, handle)({});
    expect(report).toMatchObject({ handled: 3 - failed, failed });
  });

  test.each([{ onLeaseLost: 'fail' }, { batchSize: 0 }, { messageType: undefined }])(
    'refuses %o',
    (wrong) => {
      expect(() => writing(wrong)).toThrow(ConfigurationError);
    },
  );
});

describe('a bad message fails alone', () => {
  test.each([
    ['throws', new Error('bug'), { state: 3, retry_count: 3 }],
    ['is rejected', new Rejected('never'), { state: 3, retry_count: 1 }],
    ['asks for a later retry', new RetryAfter(600), { state: 0, retry_count: 1 }],
  ])('if it %s, and its neighbours lose no attempt', async (_, error, row) => {
    await ingest(ids(20));
    const { handler, attempts } = writing({ maxRetries: 2 }, throwsOn('m13', error));
    expect(await handler({})).toMatchObject({ handled: 19 });
    expect(await db.effects.all()).toEqual(ids(20).filter((name) => name !== 'm13'));
    expect(await unfinished()).toEqual([{ external_message_id: 'm13', ...row }]);
    attempts.delete('m13');
    expect(new Set(attempts.values())).toEqual(new Set([1]));
  });

  test('if its payload is invalid, and the handler never sees it', async () => {
    await ingest(['a']);
    await ingest(['bad'], { payload: '{' });
    await ingest(['b']);
    const { handler, batches } = writing();
    expect(await handler({})).toMatchObject({ handled: 2, failed: 1 });
    expect(batches.flat()).toEqual(['a', 'b']);
  });

  test('if the database refuses its statement', async () => {
    await ingest(ids(4));
    const { handler } = writing({ maxRetries: 0 }, (names, { tx }) => names.includes('m2') && db.refused(tx));
    expect(await handler({})).toMatchObject({ handled: 3, failed: 1 });
    expect(await db.effects.all()).toEqual(['m0', 'm1', 'm3']);
  });

  test('and its retry shares no transaction', async () => {
    await ingest(['bad']);
    await writing({}, throwsOn('bad', new RetryAfter(600))).handler({});
    await db.update('inbox', { next_attempt_at_utc: null }, {});
    await ingest(ids(3));
    const { handler, batches } = writing();
    await handler({});
    expect(batches).toEqual([['bad'], ids(3)]);
  });

  test('and onFailed gets it by itself', async () => {
    await ingest(ids(4));
    const onFailed = ({ id }, { tx }) => db.effects.write(tx, `failed ${id}`);
    await writing({ onFailed }, throwsOn('m1', new Rejected('never'))).handler({});
    expect(await db.effects.all()).toEqual(['m0', 'm2', 'm3', 'failed m1']);
    expect(await unfinished()).toMatchObject([{ external_message_id: 'm1', state: 3 }]);
  });

  test('if it hangs, once its batch has run out of time', async () => {
    await ingest(ids(6));
    const skip = stopClock();
    const { handler, attempts } = writing({ maxRetries: 0, parallelism: 4 }, async (names) => {
      if (!names.includes('m1')) return;
      await until(unfinished, ({ length }) => length === names.length);
      skip(19_000);
      await hang();
    });
    for (let runs = 0; runs < 2; runs++) await handler({}, { getRemainingTimeInMillis: () => 20_000 });
    expect(await unfinished()).toEqual([{ external_message_id: 'm1', state: 3, retry_count: 1 }]);
    expect((await db.effects.all()).sort()).toEqual(['m0', 'm2', 'm3', 'm4', 'm5']);
    expect(new Set(attempts.values())).toEqual(new Set([1]));
  });

  test.each([
    ['no half can start', 100],
    ['a half is interrupted', 1_200],
  ])('if it throws so late that %s', async (_, lateMs) => {
    await ingest(ids(4));
    let leftMs = 0;
    const slowly = async (names: string[], { signal }) => {
      if (!names.includes('m0')) return;
      if (leftMs === lateMs) await once(signal, 'abort');
      leftMs = signal.aborted ? 0 : lateMs;
      throw new Error('The service did not answer');
    };
    const { bind } = handlingOn(db);
    const handler = (messages, context) =>
      slowly(
        messages.map(({ id }) => id),
        context,
      );
    const deadline = { remainingMs: () => leftMs };
    const options = { ...defaults, store: db.inbox, maxRetries: 0, deadline, marginMs: 0 };
    for (let runs = 0; runs < 3; runs++) {
      leftMs = 60_000;
      await handleTypes({
        ...options,
        batched: true,
        handler: bind(handler),
        remembered: { slowestMs: 200 },
      });
    }
    expect(await unfinished()).toEqual([{ external_message_id: 'm0', state: 3, retry_count: 1 }]);
  });

  test('if it hangs in a batch that started late', async () => {
    await ingest(['first']);
    let leftMs = 60_000;
    const batches: number[] = [];
    const handler = async (messages, { signal }) => {
      if (messages[0].id === 'first') return await ingest(ids(3)).then(() => (leftMs = 1_200));
      if (batches.push(messages.length) > 1) return;
      await once(signal, 'abort');
      leftMs = 0;
      signal.throwIfAborted();
    };
    const time = { deadline: { remainingMs: () => leftMs }, marginMs: 0 };
    const options = {
      ...defaults,
      ...time,
      store: db.inbox,
      batched: true,
      handler: handlingOn(db).bind(handler),
    };
    await handleTypes(options);
    leftMs = 60_000;
    await handleTypes(options);
    expect(batches).toEqual([3, 1, 1, 1]);
  });
});

describe('a failure that is no single message’s', () => {
  test('an outage charges no message, and makes the type unavailable', async () => {
    await ingest(ids(16));
    const { handler, batches } = writing({}, () => Promise.reject(new Unavailable('mail')));
    expect(await handler({})).toMatchObject({ handled: 0, retried: 0, failed: 0, released: 16 });
    expect(batches.map(({ length }) => length)).toEqual([16, 8, 4, 2, 1]);
    expect(await db.count('inbox', { state: 0, retry_count: 0 })).toBe(16);
    expect(await db.count('inboxLanes', { failures: 1 })).toBe(1);
  });

  test('one lost lease undoes the whole batch, and every message still takes effect once', async () => {
    await ingest(ids(5));
    let first = true;
    const { handler } = writing({}, async () => {
      if (first) await db.expireInboxLeases({ external_message_id: 'm3' });
      first = false;
    });
    expect(await handler({})).toMatchObject({ handled: 5, lost: 1, released: 4 });
    expect((await db.effects.all()).sort()).toEqual(ids(5));
  });
});

describe('a batch with keys', () => {
  test('carries consecutive messages of a key, up to the first of another type', async () => {
    await ingest(ids(3), { partitionKey: 'k' });
    await ingest(['other'], { partitionKey: 'k', messageType: 'order.cancelled' });
    await ingest(['last'], { partitionKey: 'k' });
    const { handler, batches } = writing();
    await handler({});
    expect(batches).toEqual([ids(3)]);
    await writing({ messageType: 'order.cancelled' }).handler({});
    await handler({});
    expect(await db.effects.all()).toEqual([...ids(3), 'other', 'last']);
    expect(await db.rows('keys')).toEqual([]);
  });

  test.each([
    ['block', ids(5, 'a')],
    ['skip', ids(8, 'a').filter((name) => name !== 'a5')],
  ])('stops a key at its bad message, and goes on as `%s` says', async (onFailedKey, handled) => {
    await ingest(ids(8, 'a'), { partitionKey: 'a' });
    await ingest(ids(8, 'b'), { partitionKey: 'b "{\\,}' });
    const { handler, attempts } = writing({ onFailedKey, maxRetries: 1 }, throwsOn('a5', new Error('bug')));
    await handler({});
    expect(Object.groupBy(await db.effects.all(), (name) => name[0])).toEqual({ a: handled, b: ids(8, 'b') });
    expect([...attempts].filter(([, attempt]) => attempt > 1)).toEqual([['a5', 2]]);
    expect(await db.count('inbox', { state: 1 })).toBe(0);
  });

  test('takes nothing behind a message whose onFailed was throttled', async () => {
    await ingest(ids(3), { partitionKey: 'k' });
    let tries = 0;
    const onFailed = () => (++tries === 1 ? Promise.reject(new Throttled(0.01)) : undefined);
    const { handler } = writing({ onFailed, onFailedKey: 'skip' }, throwsOn('m0', new Rejected('never')));
    while ((await db.count('inbox', { processed_at_utc: null })) > 0) await handler({});
    expect(await db.effects.all()).toEqual(['m1', 'm2']);
  });

  test('finds a message that was reset by SQL in front of its key', async () => {
    const { handler } = writing();
    await ingest(['old'], { partitionKey: 'k' });
    await handler({});
    await ingest(ids(2), { partitionKey: 'k' });
    await db.update('inbox', { state: 0, processed_at_utc: null }, { external_message_id: 'old' });
    await handler({});
    expect((await db.effects.all()).sort()).toEqual([...ids(2), 'old', 'old']);
    expect(await db.rows('keys')).toEqual([]);
  });

  test('keeps its key while its halves run, even from a message that is requeued meanwhile', async () => {
    await ingest(['old'], { partitionKey: 'k' });
    const skip = { onFailedKey: 'skip' };
    await writing(skip, throwsOn('old', new Rejected('no'))).handler({});
    const [{ id }] = await db.rows('inbox', {}, { columns: ['id'] });
    await ingest(ids(4), { partitionKey: 'k' });
    const rival = writing(skip);
    const { handler } = writing({ ...skip, parallelism: 2 }, async (names) => {
      if (names.length === 4) throw new Error('once');
      if (names[0] !== 'm2') return;
      await db.operations.inbox.requeue([{ id }], true);
      await rival.handler({});
    });
    await handler({});
    expect(rival.batches).toEqual([]);
    expect(await db.effects.all()).toEqual([...ids(4), 'old']);
  });

  test('keeps every key in order under several functions, with messages that fail once', async () => {
    const names = ids(400);
    const keyOf = (name: string) => String(Number(name.slice(1)) % 7);
    await db.inbox.ingest(
      names.map((name) => inboxRow({ externalMessageId: name, partitionKey: keyOf(name) })),
    );
    const flaky = new Set(names.filter((_, n) => n % 37 === 5));
    const { handler } = writing({ parallelism: 3, batchSize: 20 }, (batch) => {
      if (batch.length === 1 && flaky.delete(batch[0])) throw new Error('for the last time');
      if (batch.some((name) => flaky.has(name))) throw new Error('not yet');
    });
    while ((await unfinished()).length > 0) await Promise.all([handler({}), handler({})]);
    expect(Object.groupBy(await db.effects.all(), keyOf)).toEqual(Object.groupBy(names, keyOf));
  });
});
