import { afterAll, afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { Rejected, Unavailable } from '../../../../shared/core/errors.ts';
import { closeConnections } from '../../../../shared/lambda/runtime/connections.ts';
import { cli, fakeLambda } from '../../../support/cli.ts';
import { engine } from '../../../support/engine/engine.ts';
import { handlingOn } from '../../../support/engine/handling.ts';
import { failedColumns, operatingOn } from '../../../support/engine/operations.ts';
import { above, secondsFromNow } from '../../../support/engine/values.ts';
import { inboxRow } from '../../../support/inbox-rows.ts';
import { Pager } from './pager.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());
afterEach(closeConnections);

let pager: Pager;
/** A store records a handler's poll only now and then, so each test needs its own. */
let worker: ReturnType<typeof db.instance>;
afterEach(() => worker.end());
beforeEach(async () => {
  await db.clear();
  worker = db.instance();
  pager = new Pager(db.url);
});

const { ask } = operatingOn(db);
const signed = { by: 'Ada', reason: 'a test' };
class CardDeclined extends Error {}

/** A real handler throws this, and the message has no retry left. */
async function fail(error: unknown, messageType = 'order.placed', payload = '{}'): Promise<void> {
  await db.inbox.ingest([inboxRow({ messageType, payload, maxRetries: 0 })]);
  await handlingOn(db).handlerOf(worker.inbox)(() => Promise.reject(error), { messageType });
}

const failedAgo = (seconds: number) =>
  db.update('inbox', { processed_at_utc: secondsFromNow(-seconds) }, { state: 3 });

it('a healthy database sends only the heartbeat', async () => {
  await db.inbox.ingest([inboxRow()]);
  await handlingOn(db).handlerOf(worker.inbox)(() => undefined);
  expect(await pager.cycles(3)).toEqual([]);
  expect(['DatabaseCause', 'FailureCause', 'OtherCause'].map((name) => pager.plain(name))).toEqual([
    0,
    undefined,
    undefined,
  ]);
});

it('a healthy cycle writes each metric that an alarm computes with', async () => {
  await pager.cycles();
  expect([pager.plain('DatabaseOutage'), pager.plain('NotStored')]).toEqual([0, 0]);
});

it('a maintain function that the construct has not configured reports its causes too', async () => {
  await fail(new TypeError('no'));
  const byHand = new Pager(db.url, { RELAYBOX_LATE_SECONDS: undefined });
  expect(await byHand.cycles(2)).toMatchObject([{ alarm: 'FailureCause' }]);
});

it('a bad deployment notifies once, with a command that lists its messages, and ends when they are gone', async () => {
  await fail(new TypeError('total is undefined'));
  const [page, ...more] = await pager.cycles(8, () => fail(new TypeError('total is undefined')));
  expect(more).toEqual([]);
  expect(page).toEqual({
    alarm: 'FailureCause',
    cause: 'Messages of order.placed have failed (TypeError), and will not be retried.',
    run: expect.stringMatching(/^relaybox failed --inbox --group \w+ --function Maintain$/),
  });
  expect(pager.plain('FailureCause')).toBe(1);

  const lambda = await fakeLambda((_, request) => pager.maintain(request));
  onTestFinished(lambda.stop);
  const listed = await cli([...(page?.run.split(' ').slice(1) ?? []), '--json'], lambda.env);
  expect(listed.json()).toHaveProperty('inbox.messages.length', 9);

  await ask({ command: 'discard', all: true, messageType: 'order.placed', ...signed });
  await pager.cycles();
  expect(pager.blobs).toContainEqual(expect.objectContaining({ cause: page?.cause, FailureCause: 0 }));
  expect(pager.plain('FailureCause')).toBe(0);
});

it('a new instance repeats nothing, although more messages and their keys are affected by then', async () => {
  await fail(new TypeError('no'));
  expect(await pager.cycles()).toHaveLength(1);
  await db.update('inbox', { partition_key: 'k', blocks_key: true });
  await fail(new TypeError('no'));
  expect(await pager.cycles(8, () => pager.restart())).toEqual([]);
  expect(pager.on).toHaveLength(1);
});

it('an erasure leaves what maintain remembers, which holds no data', async () => {
  await fail(new TypeError('no'));
  await pager.cycles();
  const before = await db.rows('lanes');
  await ask({ command: 'erase', all: true, containing: 'retried', ...signed });
  expect(await db.rows('lanes')).toEqual(before);
});

it('two deployments on the same tables each notify', async () => {
  await fail(new TypeError('no'));
  const other = new Pager(db.url, { POWERTOOLS_SERVICE_NAME: 'other' });
  expect([await pager.cycles(), await other.cycles()]).toMatchObject([{ length: 1 }, { length: 1 }]);
  expect(await ask({ command: 'status' })).toMatchObject({ lanes: { length: 1 } });
});

describe('while an older Failed message waits', () => {
  beforeEach(async () => {
    await fail(new TypeError('no'));
    await failedAgo(3_600);
    expect(await pager.cycles(6)).toHaveLength(1);
  });

  it('a failure of another type notifies, and lets the fallback fire again', async () => {
    await fail(new CardDeclined('no'), 'payment.taken');
    expect(await pager.cycles()).toMatchObject([
      { cause: expect.stringMatching(/payment.taken.*CardDeclined/) },
    ]);
    expect([pager.on.length, pager.plain('FailureCause')]).toEqual([2, 0]);
    await pager.cycles();
    expect(pager.plain('FailureCause')).toBe(2);
  });

  it('more failures for the same reason notify once', async () => {
    expect(await pager.cycles(8, () => fail(new TypeError('no')))).toMatchObject([
      { cause: 'More messages of order.placed have failed (TypeError), and will not be retried.' },
    ]);
  });

  it('a new error in every cycle is no flood', async () => {
    let n = 0;
    const another = async () => {
      const error = new (Object.defineProperty(class extends Error {}, 'name', { value: `Error${n++}` }))();
      await fail(error);
      await db.update(
        'inbox',
        { processed_at_utc: secondsFromNow(60 * n - 3_000) },
        { processed_at_utc: above(secondsFromNow(-900)) },
      );
    };
    expect(await pager.cycles(20, another)).toHaveLength(2);
  });

  it('the discard of a newer one is no news', async () => {
    await fail(new CardDeclined('no'));
    expect(await pager.cycles(20)).toHaveLength(1);
    await db.remove('inbox', { last_error: 'Error: no' });
    expect(await db.count('inbox')).toBe(1);
    expect(await pager.cycles(20)).toEqual([]);
  });
});

it('types that begin to fail together, for one reason, share a notification', async () => {
  for (const type of ['a', 'b', 'c', 'd', 'e']) await fail(new TypeError('no'), type);
  expect(await pager.cycles(2)).toMatchObject([
    { cause: expect.stringMatching(/^Messages of a, b, c and 2 more have failed/) },
  ]);
});

it('more failing lanes than an alarm can show share its last notification', async () => {
  for (let n = 0; n < 40; n++) await fail(new Error(`reason ${'x'.repeat(n)}`), `type-${n}`);
  const pages = await pager.cycles(2);
  expect(pages).toHaveLength(26);
  expect(pages.at(-1)).toMatchObject({ cause: 'Further lanes have trouble too.' });
});

it('two lanes whose names are too long for a dimension, and differ at their end, stay two causes', async () => {
  const stem = '注文'.repeat(99);
  await fail(new TypeError('no'), `${stem}1`);
  const first = await pager.cycles(6);
  await fail(new TypeError('no'), `${stem}2`);
  const pages = [...first, ...(await pager.cycles())];
  expect(pages).toHaveLength(2);
  for (const { cause } of pages) expect(cause).toMatch(/^(?=[ -~]{1,1024}$).*will not be retried/);
});

it("a Failed message of the outbox is named by the broker's code", async () => {
  await db.outbox.recordCycle(['orders'], 120);
  const last_error = 'InvalidParameterValue: jane@example.com is too long';
  await db.insert('outbox', failedColumns({ destination: 'orders', last_error }));
  expect(await pager.cycles()).toMatchObject([
    {
      cause: 'Messages of orders have failed (InvalidParameterValue), and will not be retried.',
      run: expect.stringContaining('failed --outbox --group'),
    },
  ]);
});

it('no payload, error text, error name or unknown type reaches a dimension', async () => {
  const payload = '{"name":"Jane Doe","zip":"10115"}';
  await fail(new Error('JaneDoeError: no address for jane@example.com (10115)'), 'text', payload);
  await fail(Object.assign(new Error('no'), { name: 'JaneDoeError', code: 'JANE' }), 'name', payload);
  await fail(new Rejected('jane-doe is unavailable ← JaneDoe: 10115'), 'rejected', payload);
  await fail('Jane Doe', 'string', payload);
  await fail(new Unavailable('jane@example.com'), 'outage', payload);
  await db.inbox.ingest([
    inboxRow({ messageType: 'jane.doe.waits', source: 'jane', payload }),
    inboxRow({ messageType: 'jane.doe.failed', partitionKey: 'jane', failedReason: 'Jane is too large' }),
  ]);
  await db.update('inbox', { created_at_utc: secondsFromNow(-3_000), next_attempt_at_utc: null });
  const causes = (await pager.cycles(8)).map(({ cause }) => cause).join('\n');
  for (const lane of ['text', 'name', 'rejected', 'string', 'outage']) expect(causes).toContain(lane);
  expect(causes).toContain('an unknown type have no handler');
  expect([...pager.dimensions].join('\n')).not.toMatch(/jane|\bdoe|\b10115/i);
});
