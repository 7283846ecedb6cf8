import { afterAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { batchFailureReason } from '../../../../shared/core/batch-failure.ts';
import { Deadline } from '../../../../shared/core/deadline.ts';
import { NotYet, Rejected, RetryAfter, Throttled, Unavailable } from '../../../../shared/core/errors.ts';
import { relayFor } from '../../../../shared/lambda/functions/relay.ts';
import { closeConnections } from '../../../../shared/lambda/runtime/connections.ts';
import { RECENT_ROWS } from '../../../../shared/operations/reading/throughput.ts';
import { countLimit } from '../../../../shared/operations/responses/index.ts';
import { failureCount } from '../../../../shared/operations/wording/waits.ts';
import { nullPublisher } from '../../../bench/contenders/relay.ts';
import { cli } from '../../../support/cli.ts';
import { engine } from '../../../support/engine/engine.ts';
import { handlingOn } from '../../../support/engine/handling.ts';
import { lambdaEngine } from '../../../support/engine/lambda.ts';
import { operatingOn } from '../../../support/engine/operations.ts';
import { settingsAt } from '../../../support/engine/tour.ts';
import { secondsFromNow } from '../../../support/engine/values.ts';
import { claimRequest, inboxRow } from '../../../support/inbox-rows.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());
beforeEach(() => db.clear());

const { ask } = operatingOn(db);
const signed = { by: 'Ada', reason: 'a test' };
const type = { messageType: 'order.placed' };

const run = (...args: string[]) => cli([...args, '--url', db.url]);
const ids = async (request: object) =>
  (await ask({ command: 'list', ...request })).messages.map(({ id }) => id);
const alike = async () =>
  (await ask({ command: 'doctor' })).findings.filter(({ check }) => check === 'alike-failures');

/** Makes what waits due, and runs it once. */
async function attempt(error?: unknown): Promise<void> {
  await ask({ command: 'requeue', all: true, now: true, ...type });
  const stop = new AbortController();
  await handlingOn(db).handlerOf(db.inbox)(
    () => {
      stop.abort();
      if (error) throw error;
    },
    {
      deadline: Deadline.in(600_000),
      signal: stop.signal,
      retry: { firstSeconds: 3_600, factor: 1, maxSeconds: 3_600 },
    },
  );
}

describe.each([
  ['without a key', null],
  ['with a key', 'k'],
])('a message %s', (_, partitionKey) => {
  beforeEach(async () => void (await db.inbox.ingest([inboxRow({ partitionKey })])));

  /** The count of `status`, which must agree with the list. */
  async function retries(): Promise<number | undefined> {
    const count = (await ask({ command: 'status' })).lanes[0]?.retries?.count;
    expect(await ids({ ...type, state: 'retrying' })).toHaveLength(count ?? -1);
    expect(await ids({ ...type, state: 'scheduled' })).toEqual([]);
    return count;
  }

  it.each([
    ['an error', new TypeError('no'), 1],
    ['RetryAfter', new RetryAfter(3_600), 1],
    ['NotYet', new NotYet(3_600, { maxTimes: 9 }), 0],
    ['Throttled', new Throttled(3_600), 0],
    ['Unavailable', new Unavailable('mail'), 0],
  ])('is retrying only if its last attempt failed: a failure, and then %s', async (_, error, count) => {
    expect(await retries()).toBe(0);
    await attempt(new Error('first'));
    expect(await retries()).toBe(1);
    await attempt(error);
    expect(await retries()).toBe(count);
  });

  it('still retries when it is due again, in a paused lane', async () => {
    await attempt(new Error('no'));
    await ask({ command: 'pause', ...type, ...signed });
    await ask({ command: 'requeue', all: true, now: true, ...type });
    expect(await ids({ ...type, state: 'due' })).toHaveLength(1);
    expect(await retries()).toBe(1);
  });

  it('retries after its batch has failed, although that used no attempt', async () => {
    const { messages } = await db.inbox.claim(claimRequest());
    const failure = { reason: batchFailureReason(50, 'busy'), retryInSeconds: 3_600, refund: true };
    await db.inbox.markFailed(
      messages.map((message) => ({ message, ...failure })),
      { onFailedKey: 'block' },
    );
    expect(await retries()).toBe(1);
  });

  it('does not retry after a requeue, a replay, or a requeue of the replay', async () => {
    const requeue = async () => {
      await attempt(new Rejected('no'));
      expect((await ask({ command: 'requeue', all: true, ...type })).changed).toHaveLength(1);
      expect(await retries()).toBe(0);
    };
    await requeue();
    await attempt();
    const processed = await ids({ ...type, state: 'processed' });
    await db.update('inbox', { processed_at_utc: secondsFromNow(-60) });
    expect((await ask({ command: 'replay', ids: processed, ...signed })).changed).toHaveLength(1);
    expect(await retries()).toBe(0);
    await requeue();
  });
});

describe.each(['outbox', 'inbox'] as const)('in the %s', (box) => {
  const column = box === 'outbox' ? 'destination' : 'message_type';
  const lane = (name = 'mail') => (box === 'outbox' ? { destination: name } : { messageType: name });
  const scheduled = (seconds: number, name = 'mail') => ({
    [column]: name,
    next_attempt_at_utc: secondsFromNow(seconds),
  });
  const failing = (seconds: number, name = 'mail', last_error = 'The partner answered 503') => ({
    ...scheduled(seconds, name),
    retry_count: 1,
    last_error,
  });
  const add = (count: number, row: object) =>
    db.insertMany(
      box,
      Array.from({ length: count }, () => row),
    );

  it('retrying and scheduled messages are listed apart, and by due time across pages', async () => {
    const [third, first, second] = [
      await db.insert(box, scheduled(3_000)),
      await db.insert(box, scheduled(1_000, 'other')),
      await db.insert(box, scheduled(2_000)),
    ];
    const [later, due] = [await db.insert(box, failing(1_500)), await db.insert(box, failing(-60))];
    await db.insert(box, scheduled(-60));
    expect(await ids({ box, state: 'retrying', order: 'due' })).toEqual([due, later]);
    expect(await ids({ box, state: 'waiting', order: 'due' })).toEqual([first, later, second, third]);
    const request = { box, state: 'scheduled', order: 'due', limit: 2 };
    const { messages, next } = await ask({ command: 'list', ...request });
    expect([...messages.map(({ id }) => id), ...(await ids({ ...request, after: next }))]).toEqual([
      first,
      second,
      third,
    ]);
  });

  it.each([
    ['retrying', 3],
    ['scheduled', 12],
  ])('a discard of the %s messages leaves the others', async (state, left) => {
    await add(12, failing(600));
    await add(3, scheduled(600));
    await ask({ command: 'discard', all: true, ...lane(), state, ...signed });
    expect(await ids({ ...lane(), state: 'pending' })).toHaveLength(left);
  });

  it('status shows the retries beside the state, and keeps its fields', async () => {
    await add(12, failing(600));
    await add(3, scheduled(600));
    expect((await run('status')).stdout).toMatch(/ready \(12 retrying\) .* 3 scheduled/);
    expect((await run('status', '--json')).json()).toMatchObject({
      lanes: [{ state: 'ready', waiting: { count: 15 }, retries: { count: 12, more: false } }],
    });
  });

  it('status counts thousands of retries exactly, and hundreds of scheduled messages', async () => {
    await add(900, scheduled(900));
    expect((await ask({ command: 'status' })).lanes).toMatchObject([{ retries: { count: 0, more: false } }]);
    await add(3_000, failing(600));
    expect((await ask({ command: 'status' })).lanes).toMatchObject([
      { retries: { count: 3_000, more: false } },
    ]);
  });

  it('status says that it stopped among scheduled messages, and doctor still finds the retries behind them', async () => {
    await add(2 * countLimit, scheduled(600));
    await add(12, failing(900));
    expect((await ask({ command: 'status' })).lanes).toMatchObject([{ retries: { count: 0, more: true } }]);
    expect((await run('status')).stdout).not.toContain('retrying');
    expect(await alike()).toMatchObject([{ what: expect.stringMatching(/^12\+ messages in mail .* 503$/) }]);
  });

  const succeed = (name: string) =>
    add(1, {
      ...failing(600, name),
      state: 2,
      next_attempt_at_utc: null,
      processed_at_utc: secondsFromNow(0),
    });

  it('doctor names each lane that keeps failing, beside lanes with more scheduled messages', async () => {
    for (let n = 0; n < 6; n++) await add(40, scheduled(600, `reminder-${n}`));
    await add(30, failing(600));
    await add(10, failing(600, 'points', 'The table is missing'));
    await add(9, failing(600, 'few', 'A timeout'));
    await succeed('few');
    const findings = await alike();
    expect(findings.map(({ what }) => what)).toEqual([
      '30 messages in mail are being retried for the same reason: The partner answered 503',
      '10 messages in points are being retried for the same reason: The table is missing',
    ]);
    expect(findings[1]).toMatchObject({
      severity: 'warning',
      todo: expect.stringMatching(/list --state retrying --\w+ points$/),
      action: { kind: 'list', state: 'waiting', lane: lane('points') },
    });
  });

  it('doctor advises a pause only until the lane is paused', async () => {
    await add(10, failing(600));
    expect(await alike()).toMatchObject([{ todo: expect.stringMatching(/^Pause the lane.*--now/) }]);
    await ask({ command: 'pause', ...lane(), ...signed });
    expect(await alike()).toMatchObject([{ todo: expect.stringMatching(/^Fix the cause, then resume/) }]);
  });

  it('doctor adds up the retries of five lanes, and no more', async () => {
    for (let n = 0; n < 10; n++) {
      await add(1, failing(600, `lane-${n}`));
      await succeed(`lane-${n}`);
    }
    expect(await alike()).toMatchObject([{ severity: 'ok' }]);
    for (const name of ['mail', 'points']) {
      await add(6, failing(600, name, 'The table is missing'));
      await add(7, failing(600, name, `Only in ${name}`));
      await succeed(name);
    }
    expect(await alike()).toMatchObject([
      { what: expect.stringMatching(/^26 messages in .*, 12 of them .* is missing$/) },
    ]);
  });

  it('doctor says how many more failing lanes there are', async () => {
    for (let n = 0; n < 23; n++) await add(10, failing(600, `lane-${n}`, `Reason ${'x'.repeat(n)}`));
    const findings = await alike();
    expect(findings).toHaveLength(21);
    expect(findings.at(-1)?.what).toBe(
      `Not checked: 3 more lanes of the ${box} with 10 or more retrying messages.`,
    );
  });
});

it('the order by due time is refused for messages that may have none', async () => {
  for (const args of [['list'], ['list', '--state', 'due'], ['failed']])
    expect((await run(...args, '--order', 'due')).code).toBe(2);
});

it('doctor prints the retries first, advises Unavailable, and suggests the type that a sender meant', async () => {
  await db.insert('inboxLanes', {
    message_type: 'order.placed',
    consumer: '',
    last_claim_at_utc: secondsFromNow(0),
  });
  await db.inbox.ingest(Array.from({ length: 10 }, () => inboxRow()));
  const { messages } = await db.inbox.claim(claimRequest({ limit: 10 }));
  const failures = messages.map((message) => ({ message, reason: 'No mail', retryInSeconds: 3_600 }));
  await db.inbox.markFailed(failures, { onFailedKey: 'block' });
  await db.insert('inbox', { message_type: 'order.plaecd', created_at_utc: secondsFromNow(-3_600) });
  const { stdout } = await run('doctor');
  expect(stdout).toMatch(/^WARNING +alike-failures: 10 messages in order\.placed.*\n.*Unavailable/);
  expect(stdout).toMatch(/PROBLEM +lane: order\.plaecd .* Did you mean order\.placed\?/);
});

it('status does not claim that nothing was processed, when a flood of Failed messages hides it', async () => {
  const ended = (state: number, seconds: number) => ({
    state,
    last_error: 'no',
    processed_at_utc: secondsFromNow(-seconds),
  });
  await db.insert('inbox', ended(2, 10));
  const recent = async () => (await ask({ command: 'status' })).lanes[0]?.recentlyProcessed;
  await db.insertMany('inbox', Array(RECENT_ROWS).fill(ended(3, 3_600)));
  await db.update('inbox', ended(2, 10), { state: 2 });
  expect(await recent()).toEqual({ count: 1, more: false });
  await db.update('inbox', ended(3, 0), { state: 3 });
  expect(await recent()).toSatisfy(({ count, more }) => count === 1 || more);
});

it("status counts a quiet lane's processed messages beside a busy one's", async () => {
  const ended = (message_type: string, seconds: number) => ({
    message_type,
    state: 2,
    processed_at_utc: secondsFromNow(-seconds),
  });
  await db.insertMany('inbox', [{ message_type: 'busy' }, { message_type: 'quiet' }]);
  await db.insertMany('inbox', [...Array(1500).fill(ended('busy', 1)), ...Array(3).fill(ended('quiet', 20))]);
  const { lanes } = await ask({ command: 'status' });
  expect(lanes.map(({ recentlyProcessed }) => recentlyProcessed)).toEqual([
    { count: 1500, more: false },
    { count: 3, more: false },
  ]);
});

it('the doctor names the error of a few messages that are being retried, unless another gets through', async () => {
  const failing = { message_type: 'pay', retry_count: 1, last_error: 'No route' };
  await db.insertMany('inbox', Array(3).fill({ ...failing, next_attempt_at_utc: secondsFromNow(3_600) }));
  const told = async () =>
    (await ask({ command: 'doctor' })).findings.filter(({ what }) => what.includes('No route'));
  expect(await told()).toMatchObject([
    { severity: 'warning', what: '3 messages in pay are being retried for the same reason: No route' },
  ]);
  await db.insert('inbox', { message_type: 'pay', state: 2, processed_at_utc: secondsFromNow(0) });
  expect(await told()).toEqual([]);
});

it.each([
  ['keep', 1],
  ['delete', 0],
  ['archive', 0],
] as const)(
  'the doctor takes an outbox without Processed rows for stuck only if it keeps them: %s',
  async (afterSuccess, findings) => {
    onTestFinished(closeConnections);
    const destinations = new Map([['orders', nullPublisher]]);
    await relayFor(lambdaEngine)({ settings: settingsAt(db.url), destinations, relay: { afterSuccess } })({});
    await db.insert('outbox', {
      retry_count: 1,
      last_error: 'No route',
      next_attempt_at_utc: secondsFromNow(3_600),
    });
    expect((await alike()).filter(({ what }) => what.includes('No route'))).toHaveLength(findings);
  },
);

it('counts the rejection of an outbox message as a failure', async () => {
  await db.insert('outbox', { state: 3, retry_count: 0, last_error: 'too large' });
  const { messages } = await ask({ command: 'failed', box: 'outbox' });
  expect(messages.map(failureCount)).toEqual([1]);
});
