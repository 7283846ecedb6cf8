import type { Page } from 'playwright-core';
import { afterAll, beforeEach, expect, it, onTestFinished } from 'vitest';
import { startConsoleProcess } from '../support/console.ts';
import { engine } from '../support/engine/engine.ts';
import { operatingOn } from '../support/engine/operations.ts';
import { secondsFromNow } from '../support/engine/values.ts';
import { button, inspect, see, watchedBrowser } from './browser.ts';

const db = await engine.createDatabase();
const { ask, row, outboxRow } = operatingOn(db);
const running = await startConsoleProcess(['--url', db.url]);
const browser = await watchedBrowser();
beforeEach(() => db.clear());
afterAll(async () => {
  await running.stop();
  await db.drop();
});

const processed = { state: 2, processed_at_utc: secondsFromNow(-60) };
const waiting = { retry_count: 2, last_error: 'timeout', next_attempt_at_utc: secondsFromNow(86_400) };
const sql = (postgres: string) => db.sql({ postgres, sqlserver: '' });

async function open(id: string, { url } = running) {
  const page = await browser.newPage();
  await page.goto(`${url}#message?id=${id}`);
  await page.getByRole('link', { name: 'Follow this message' }).waitFor();
  return page;
}

async function inboxMessage(columns: object) {
  await db.insertMany('inbox', [{ payload: '{"email":"jane@example.com"}', ...columns }]);
  return String((await sql('SELECT id FROM inbox_messages'))[0]?.['id']);
}

async function offered(page: Page) {
  const names = ['Retry now', 'Replay', 'Erase'];
  const counts = await Promise.all(names.map((name) => button(page, name).count()));
  return names.filter((_, at) => counts[at]);
}

it('replays a message after saying what happens again, and a second tab does not replay it twice', async () => {
  const id = await inboxMessage(processed);
  const [first, second] = [await open(id), await open(id)];
  for (const page of [first, second]) {
    await button(page, 'Replay').click();
    await see(page, 'their writes and their follow-up messages happen again');
    await page.getByLabel('Reason').fill('INC-12');
  }
  await inspect(first);
  await button(first, 'Replay this message').click();
  await see(first, 'Replayed the message.');
  expect(await sql('SELECT state, replays FROM inbox_messages')).toEqual([{ state: 0, replays: 1 }]);

  await sql('UPDATE inbox_messages SET state = 2, processed_at_utc = clock_timestamp()');
  await button(second, 'Replay this message').click();
  await see(second, 'Left unchanged:');
  expect(await sql('SELECT state, replays FROM inbox_messages')).toEqual([{ state: 2, replays: 1 }]);
});

it('erases a message, and then offers neither its payload nor a replay', async () => {
  const page = await open(await inboxMessage(processed));
  await button(page, 'Show payload').click();
  await see(page, 'jane@example.com');
  await button(page, 'Erase').click();
  await page.getByLabel('Reason').fill('request 4711');
  await page.setViewportSize({ width: 375, height: 812 });
  await inspect(page);
  await button(page, 'Erase this message').click();
  await see(page, 'Erased 1 message.');
  await see(page, 'An operator erased the payload');
  expect(await page.content()).not.toContain('jane@example.com');
  expect(await offered(page)).toEqual([]);
  expect(await sql('SELECT payload FROM inbox_messages')).toEqual([{ payload: '{}' }]);
  await inspect(page);
});

it('ends the wait of a retry, and says what still holds it up', async () => {
  const id = await row(waiting);
  await ask({ command: 'pause', destination: 'orders', by: 'grace', reason: 'INC-12' });
  const page = await open(id);
  await button(page, 'Retry now').click();
  await page
    .getByRole('dialog')
    .getByText(/paused/)
    .waitFor();
  await inspect(page);
  await button(page, 'Retry this message').click();
  await see(page, /The retry is due\. .*paused/);
  expect(await outboxRow(id)).toMatchObject({ state: 0, retry_count: 2 });
  expect(await sql('SELECT next_attempt_at_utc <= now() AS due FROM outbox_messages')).toEqual([
    { due: true },
  ]);
});

it.each([
  ['Requeue', 'Requeue 1 message', { state: 3, processed_at_utc: secondsFromNow(-60) }],
  ['Replay', 'Replay this message', processed],
])(
  'names the pause that holds a message up after a %s, and promises no start',
  async (verb, yes, columns) => {
    const id = await row(columns);
    await ask({ command: 'pause', destination: 'orders', by: 'grace', reason: 'INC-12' });
    const page = await open(id);
    await button(page, verb).click();
    await page.getByLabel('Reason').fill('fixed');
    await button(page, yes).click();
    const result = page.getByRole('status').getByText(/paused by grace/);
    expect(await result.textContent()).not.toContain('Processing starts');
  },
);

it('says why, and cannot be confirmed, if the message changed after the page was loaded', async () => {
  const id = await row(processed);
  const page = await open(id);
  await ask({ command: 'erase', ids: [id], by: 'grace', reason: 'request 4711' });
  await button(page, 'Replay').click();
  await page
    .getByRole('dialog')
    .getByText(/Left unchanged: .*erased/)
    .waitFor();
  expect(await button(page, 'Replay this message').count()).toBe(0);
});

it('offers each action only where it applies, and none in read-only mode', async () => {
  const scheduled = await row({ next_attempt_at_utc: secondsFromNow(86_400) });
  const discarded = await row({ ...processed, state: 4, last_error: 'Discarded by grace: obsolete' });
  const [done, retry] = [await row(processed), await row(waiting)];
  expect(await offered(await open(scheduled))).toEqual([]);
  expect(await offered(await open(retry))).toEqual(['Retry now']);
  expect(await offered(await open(discarded))).toEqual(['Erase']);
  expect(await offered(await open(done))).toEqual(['Replay', 'Erase']);

  const readOnly = await startConsoleProcess(['--url', db.url, '--read-only']);
  onTestFinished(async () => void (await readOnly.stop()));
  expect(await offered(await open(done, readOnly))).toEqual([]);
});
