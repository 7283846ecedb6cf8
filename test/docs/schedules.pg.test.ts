/** What the guide to schedules says, beyond the tests that it shows. */
import { readFileSync } from 'node:fs';
import { afterAll, afterEach, beforeEach, expect, inject, test, vi } from 'vitest';
import { inboxHandler, withTransaction } from '../../shared/lambda/postgres/index.ts';
import { cron } from '../../shared/schedule/index.ts';
import { testRelaybox } from '../../shared/testing/index.ts';
import { extract } from '../support/guides.ts';

const page = readFileSync('docs/guides/schedules.md', 'utf8');
const fromGuide = (name: string) => import(`${extract('schedules')}/functions/${name}.ts`);

const box = await testRelaybox({
  url: inject('postgresUrl'),
  migrations: /^```sql\n(.*?)^```/ms.exec(page)[1],
});
beforeEach(async () => {
  vi.useFakeTimers({ toFake: ['Date'], now: new Date('2030-01-30T21:00Z') });
  await box.reset();
  await box.query('TRUNCATE sessions, digests, memberships, charges');
});
afterEach(() => vi.useRealTimers());
afterAll(() => box.close());

const transaction: typeof withTransaction = (work) => withTransaction(work, { context: box.context() });

async function runAfter(days: number, handler): Promise<void> {
  await box.advance(`${days}d`);
  await box.runUntilIdle({ handlers: [handler] });
}

async function charges(): Promise<string[]> {
  const rows = await box.query<{ member_id: string; due_at: Date }>('SELECT * FROM charges ORDER BY 1, 2');
  return rows.map(({ member_id, due_at }) => `${member_id} ${due_at.toISOString().slice(5, 13)}`);
}

test('the nightly job runs once a day, without an add', async () => {
  const { handler } = await fromGuide('clean-up');
  for (const days of [0, 1, 1]) await runAfter(days, handler);
  expect((await box.received()).map(({ outcome }) => outcome)).toEqual(['processed', 'processed']);
  const withoutSchedules = /`(message_type NOT LIKE .*?)`/.exec(readFileSync('docs/tables.md', 'utf8'))[1];
  expect(await box.query('SELECT FROM inbox_messages')).toHaveLength(3);
  expect(await box.query(`SELECT FROM inbox_messages WHERE ${withoutSchedules}`)).toHaveLength(2);
});

test('each pattern of the table has the times that it is said to have', () => {
  const times = [...page.matchAll(/^\| `(.*?)` \|/gm)].map(([, pattern]) => {
    const first = cron(pattern, 'UTC').next(new Date());
    return [first, cron(pattern, 'UTC').next(first)].map((time) => time.toUTCString().slice(0, 22));
  });
  expect(times).toEqual([
    ['Wed, 30 Jan 2030 21:15', 'Wed, 30 Jan 2030 21:30'],
    ['Thu, 31 Jan 2030 07:30', 'Fri, 01 Feb 2030 07:30'],
    ['Thu, 31 Jan 2030 09:00', 'Thu, 31 Jan 2030 17:00'],
    ['Mon, 01 Jul 2030 00:00', 'Wed, 01 Jan 2031 00:00'],
    ['Thu, 31 Jan 2030 18:00', 'Thu, 28 Feb 2030 18:00'],
    ['Fri, 01 Feb 2030 06:00', 'Mon, 04 Feb 2030 06:00'],
  ]);
});

test("each shop's digest comes at seven in its zone, until it is stopped", async () => {
  const { handler, startDigest, stopDigest } = await fromGuide('digest');
  await expect(transaction((tools) => startDigest(tools, 'Mars', 'Mars'))).rejects.toThrow('Mars');
  for (const zone of ['UTC', 'Asia/Tokyo']) await transaction((tools) => startDigest(tools, zone, zone));
  for (const _ of [1, 2]) {
    await runAfter(1, handler);
    await transaction((tools) => stopDigest(tools, 'UTC'));
  }
  const digests = await box.query<{ shop_id: string; due_at: Date }>('SELECT * FROM digests ORDER BY 1');
  expect(digests.map(({ shop_id, due_at }) => `${shop_id} ${due_at.getUTCHours()}`)).toEqual([
    'Asia/Tokyo 22',
    'Asia/Tokyo 22',
    'UTC 7',
  ]);
});

test("a member is charged once at the start, and then on that day in the member's zone until leaving", async () => {
  const { handler, subscribe, unsubscribe } = await fromGuide('renew');
  // It is 08:00 on 31 January in Sydney, whose clocks go back in April.
  for (const _ of [1, 2]) await transaction((tools) => subscribe(tools, 'M', 'Australia/Sydney'));
  for (const days of [0, 31, 31, 31]) await runAfter(days, handler);
  await transaction((tools) => unsubscribe(tools, 'M'));
  await runAfter(62, handler);
  expect(await charges()).toEqual(['M 01-30T21', 'M 02-27T21', 'M 03-30T21', 'M 04-29T22']);
});

test('a trial is first charged at its end, and then a month later', async () => {
  const { handler } = await fromGuide('renew');
  const sendAt = new Date('2030-03-15T12:00Z');
  const job = { messageType: 'renewal.due', payload: { memberId: 'M', since: sendAt, zone: 'UTC' } };
  await box.query("INSERT INTO memberships VALUES ('M')");
  await transaction(({ inbox }) =>
    inbox.add([
      { ...job, sendAt },
      { ...job, jobKey: 'M', repeat: true },
    ]),
  );
  for (const days of [0, 25, 25, 25]) await runAfter(days, handler);
  expect(await charges()).toEqual(['M 03-15T12', 'M 04-15T12']);
});

const DAYS_OF_MONTH = { 'the 1st': '1', 'the 5th': '5', 'every day': '*' };
const changes = [...page.matchAll(/^\| From (.*?) to (.*?) \| (.*?) \| (.*?) \|/gm)];

test.each([0, 1, 2])('row %i of the table of changes has the runs that follow a deployment', async (row) => {
  const [, from, to, leftAlone, addedAgain] = changes[row];
  const runs = { fixed: [], alone: [], again: [] };
  const note = ({ messageType, jobKey, scheduledAt }) =>
    void runs[messageType === 'fixed' ? 'fixed' : jobKey].push(scheduledAt);
  function release(days: string) {
    const schedule = cron(`0 0 ${DAYS_OF_MONTH[days]} * *`, 'UTC');
    return inboxHandler({
      fixed: { schedule, handle: note },
      keyed: { schedule: () => schedule, handle: note },
    });
  }
  const add = (jobKey: string) =>
    transaction(({ inbox }) => inbox.add({ messageType: 'keyed', jobKey, payload: {}, repeat: true }));

  const [before, after] = [release(from), release(to)];
  for (const jobKey of ['alone', 'again']) await add(jobKey);
  // From 30 January to 3 March.
  for (const days of [0, 32]) await runAfter(days, before);
  for (const times of Object.values(runs)) times.length = 0;
  await add('again');
  // To 3, 4 and 5 March, 1, 2 and 5 April, and 1 and 5 May.
  for (const days of [0, 1, 1, 27, 1, 3, 26, 4]) await runAfter(days, after);

  const format = new Intl.DateTimeFormat('en-GB', { day: 'numeric', month: 'long', timeZone: 'UTC' });
  const firstTwo = (times: Date[]) => times.slice(0, 2).map(format.format).join(', ');
  expect(firstTwo(runs.alone)).toBe(leftAlone.split('.')[0]);
  expect(firstTwo(runs.again)).toBe(addedAgain.split('.')[0]);
  expect(firstTwo(runs.fixed)).toBe(addedAgain.split('.')[0]);
});
