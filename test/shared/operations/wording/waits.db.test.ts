import { afterAll, beforeAll, expect, test } from 'vitest';
import { cli } from '../../../support/cli.ts';
import { engine } from '../../../support/engine/engine.ts';
import { operatingOn } from '../../../support/engine/operations.ts';
import { addWaitingJobs } from '../../../support/engine/waiting-jobs.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());

const { ask } = operatingOn(db);
let ids: Awaited<ReturnType<typeof addWaitingJobs>>;
beforeAll(async () => {
  ids = await addWaitingJobs(db);
});
const NOT_YET = 'Not yet (wait 1 of 120): the video is rendering';

async function printed(line: string): Promise<string> {
  const { stdout, stderr } = await cli([...line.split(' '), '--url', db.url]);
  return stdout + stderr;
}

test('status counts scheduled jobs and those that are not ready, and says when the first is due', async () => {
  const [lane] = (await ask({ command: 'status' })).lanes;
  expect(lane).toMatchObject({ waiting: { count: 15 }, oldestDueSeconds: null });
  const { messages } = await ask({ command: 'list', box: 'inbox', state: 'waiting', error: 'Not yet' });
  const [first] = messages.map(({ nextAttemptAt }) => nextAttemptAt).sort();
  expect(await printed('status')).toContain(`2 scheduled, 12 not ready, next at ${first}`);
});

test.each([
  ['status', '"waits":{"scheduled":{"count":2'],
  ['discard --all --type order.placed --state waiting --reason test --dry-run', '"scheduled":true'],
])('the JSON of "%s" has the facts that its text has', async (line, field) => {
  expect(await printed(`${line} --json`)).toContain(field);
});

test('list says why each message waits', async () => {
  const text = await printed('list --inbox --state waiting');
  for (const why of [NOT_YET, 'Scheduled by a delay', 'HTTP 500']) expect(text).toContain(why);
});

test.each([
  ['scheduled by a delay', 'job', null],
  ['waiting, because its handler threw NotYet', 'poll', null],
  ['waiting for its next attempt', 'retry', { kind: 'retrying' }],
] as const)('show and trace say "%s"', async (situation, kind, obstacle) => {
  const id = ids[kind];
  expect((await ask({ command: 'show', id })).messages).toMatchObject([{ situation }]);
  expect((await ask({ command: 'trace', id })).messages).toMatchObject([{ situation, obstacle }]);
});

test('trace prints the count and the reason of a wait', async () => {
  expect(await printed(`trace ${ids.poll}`)).toContain(NOT_YET);
});

test('doctor does not take many waits for one failure', async () => {
  expect(JSON.stringify(await ask({ command: 'doctor' }))).not.toContain('rendering');
});

test('the confirmation of a discard counts the scheduled jobs', async () => {
  expect(await printed('discard --all --type order.placed --state waiting --reason test')).toContain(
    'Really discard 15 messages? This includes 2 scheduled messages that have never been tried.',
  );
});
