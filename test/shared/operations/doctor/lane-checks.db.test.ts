import { afterAll, beforeEach, expect, it } from 'vitest';
import { operate, type Responses } from '../../../../shared/operations/operate.ts';
import type { Operations } from '../../../../shared/operations/port/port.ts';
import { countLimit, type Finding, laneCheckNames } from '../../../../shared/operations/responses/index.ts';
import { cli } from '../../../support/cli.ts';
import { engine } from '../../../support/engine/engine.ts';
import { operatingOn } from '../../../support/engine/operations.ts';
import { secondsFromNow } from '../../../support/engine/values.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());
beforeEach(async () => {
  await db.clear();
  await db.recordCycle('outbox-relay');
  await db.insert('inboxLanes', { message_type: 'pay', last_claim_at_utc: secondsFromNow(0) });
});

const { ask } = operatingOn(db);
const add = (count: number, columns: object) =>
  db.insertMany('inbox', Array(count).fill({ message_type: 'pay', ...columns }));
const retrying = { retry_count: 1, last_error: 'No route', next_attempt_at_utc: secondsFromNow(86_400) };
const failed = { state: 3, last_error: 'No card', processed_at_utc: secondsFromNow(0) };
const withFindings = { command: 'status', findings: true } as const;

const open = (findings: readonly Finding[] = []) => findings.filter(({ severity }) => severity !== 'ok');
const told = async () => open((await ask(withFindings)).findings).map(({ what }) => what);
const askWith = async (changes: Partial<Operations>) =>
  (await operate({ ...db.operations, ...changes }, withFindings)) as Responses['status'];

it("status gives the doctor's findings about lanes, but only on request", async () => {
  await add(12, retrying);
  await add(3, failed);
  const ofDoctor = open((await ask({ command: 'doctor' })).findings);
  expect(open((await ask(withFindings)).findings)).toEqual(
    ofDoctor.filter(({ check }) => laneCheckNames.some((name) => name === check)),
  );
  expect(await told()).toHaveLength(2);
  expect(Object.keys(await ask({ command: 'status' }))).toEqual(['command', 'lanes', 'more']);
});

it('runs none of the checks of the server and the tables', async () => {
  const refuse = () => expect.fail('A slow check has run');
  const { findings } = await askWith({
    checks: [{ check: 'slow', look: refuse }],
    checkSchema: refuse,
    tableLocks: refuse,
  });
  expect(findings).toEqual([]);
});

it("a finding has its lane's count, although more messages fail before their reasons are read", async () => {
  await add(12, retrying);
  await add(3, failed);
  const { lanes, findings } = await askWith({
    async sample(query) {
      await add(5, retrying);
      await add(5, failed);
      return await db.operations.sample(query);
    },
  });
  expect(lanes).toMatchObject([{ retries: { count: 12 }, failed: { count: 3 } }]);
  expect(findings?.map(({ what }) => what)).toEqual([
    'pay has 3 Failed messages for the same reason: No card',
    '12 messages in pay are being retried for the same reason: No route',
  ]);
});

it("a finding has its lane's count, if only some messages are alike, or if there are too many to compare", async () => {
  await add(12, retrying);
  await add(3, { ...retrying, last_error: 'A timeout' });
  await add(1_500, failed);
  expect(await told()).toEqual([
    'pay has 1,500 Failed messages, 1,000+ of them for the same reason: No card',
    '15 messages in pay are being retried, 12 of them for the same reason: No route',
  ]);
});

it('the count includes the retries that a finding has found behind scheduled messages', async () => {
  await add(countLimit + 1, { next_attempt_at_utc: secondsFromNow(3_600) });
  await add(12, retrying);
  expect(await ask(withFindings)).toMatchObject({
    lanes: [{ retries: { count: 12, more: true } }],
    findings: [{ what: expect.stringMatching(/^12\+ messages in pay/) }],
  });
});

it('keeps the counts and the other findings if the reasons cannot be read', async () => {
  await add(12, retrying);
  await add(3, failed);
  expect(await askWith({ sample: () => Promise.reject(new Error('too slow')) })).toMatchObject({
    lanes: [{ retries: { count: 12 } }],
    findings: [
      { what: 'pay has 3 Failed messages.' },
      { severity: 'unknown', what: expect.stringContaining('too slow') },
    ],
  });
});

it.each([
  ['one', async () => {}, 'warning', 'pay has 1 Failed message: No card'],
  ['many alike', () => add(23, failed), 'warning', 'pay has 24 Failed messages for the same reason: No card'],
  [
    'unlike ones',
    () => add(1, { ...failed, last_error: 'No name' }),
    'warning',
    expect.stringMatching(/^pay has 2 Failed messages, 1 of them for this reason: No/),
  ],
  [
    'one that blocks its key',
    () => add(1, { ...failed, partition_key: 'k', blocks_key: true }),
    'problem',
    '1 key in pay is blocked by a Failed message. pay has 2 Failed messages for the same reason: No card',
  ],
  [
    'one whose onFailed was missed',
    () => add(1, { ...failed, final_attempt: 6 }),
    'problem',
    'onFailed did not complete for 1 Failed message in pay. pay has 2 Failed messages for the same reason: No card',
  ],
])("a lane's Failed messages get one finding: %s", async (_, addMore, severity, what) => {
  await add(1, failed);
  await addMore();
  const { findings } = await ask({ command: 'doctor' });
  expect(open(findings).filter((each) => each.what.includes('pay'))).toMatchObject([{ severity, what }]);
});

it('a few retries beside a success give no finding, so they page no one', async () => {
  await add(1, { state: 2, processed_at_utc: secondsFromNow(3_600) });
  await add(9, retrying);
  expect(await told()).toEqual([]);
  expect((await cli(['doctor', '--url', db.url])).stdout).not.toContain('No route');
});

it('says after how long its findings call a lane late', async () => {
  expect(await operate(db.operations, withFindings, { lateSeconds: 60 })).toMatchObject({ lateSeconds: 60 });
});
