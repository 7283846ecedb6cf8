import type { Page } from 'playwright-core';
import { afterAll, beforeEach, expect, it } from 'vitest';
import { startConsoleProcess } from '../support/console.ts';
import { engine } from '../support/engine/engine.ts';
import { failedColumns, operatingOn } from '../support/engine/operations.ts';
import { daysAgo } from '../support/engine/values.ts';
import { button, inspect, link, see, watchedBrowser } from './browser.ts';

const db = await engine.createDatabase();
const { row, outboxRow } = operatingOn(db);
const running = await startConsoleProcess(['--url', db.url, '--by', 'bob']);
const browser = await watchedBrowser();
beforeEach(() => db.clear());
afterAll(async () => {
  await running.stop();
  await db.drop();
});

const editor = (page: Page) => page.getByRole('textbox', { name: 'Payload' });
const confirm = (page: Page) => button(page, 'Requeue 1 message').click();

async function editing(id: string, text: string): Promise<Page> {
  const page = await browser.newPage();
  await page.goto(`${running.url}#message?id=${id}`);
  await button(page, 'Edit and requeue').click();
  await editor(page).fill(text);
  await page.getByLabel('Reason').fill('INC-12');
  return page;
}

it.each(['inbox', 'outbox'] as const)(
  'tells the second editor in the %s, and keeps both texts',
  async (box) => {
    const id = await db.insert(box, failedColumns({ payload: '{"a":"é📦","b":1}' }));
    const [first, second] = [await editing(id, '{"a":2,"b":1}'), await editing(id, '{"a":1,"b":2}')];
    await confirm(first);
    await see(first, 'Requeued 1 message.');
    await db.update(box, failedColumns(), { state: 0 });
    await confirm(second);
    await see(second, 'The payload has been replaced since you read it.');
    expect(await editor(second).inputValue()).toBe('{"a":1,"b":2}');
    expect(await db.rows(box, { state: 3 })).toMatchObject([{ payload: '{"a":2,"b":1}' }]);
  },
);

it('keeps a refused edit, sends it with consent, and links to its new id', async () => {
  const id = await row(failedColumns({ created_at_utc: daysAgo(40) }));
  const page = await editing(id, '{"fixed":42}');
  await confirm(page);
  await page.locator('label:has([name="by"]) + [role="alert"]').waitFor();
  expect(await page.getByRole('alert').allTextContents()).toEqual([expect.stringContaining('older than')]);
  expect((await outboxRow(id)).state).toBe(3);
  expect(await page.getByRole('dialog').textContent()).not.toContain('--');
  await inspect(page);
  await page.getByRole('checkbox').check();
  await confirm(page);
  await see(page, 'Its new id is');
  const [copy] = await db.rows('outbox', { state: 0 });
  expect(copy?.payload).toBe('{"fixed":42}');
  await link(page.locator('.facts'), String(copy?.id)).waitFor();
  await link(page.getByRole('status'), String(copy?.id)).click();
  await see(page, 'Payload replaced by bob');
});

it('keeps an edit through Escape and Back, and drops it at Cancel', async () => {
  const page = await editing(await row(failedColumns()), '{"fixed":42}');
  for (let times = 0; times < 3; times++) await page.keyboard.press('Escape');
  await see(page, 'Your edit has not been sent.');
  await page.evaluate(() => location.assign('#failed'));
  await page.getByText('Failed messages by reason').waitFor();
  expect(await editor(page).inputValue()).toBe('{"fixed":42}');
  await button(page, 'Cancel').click();
  await page.getByRole('dialog').waitFor({ state: 'detached' });
});

it('asks before a reload drops an edit', async () => {
  const page = await editing(await row(failedColumns()), '{"fixed":42}');
  // The browser asks only after the operator has used the page.
  await editor(page).click();
  const asked = page.waitForEvent('dialog');
  await page.evaluate(() => void setTimeout(() => location.reload()));
  await (await asked).dismiss();
  expect(await editor(page).inputValue()).toBe('{"fixed":42}');
  await button(page, 'Cancel').click();
  await page.getByRole('dialog').waitFor({ state: 'detached' });
  await page.reload();
});

it.each(['inbox', 'outbox'] as const)('knows your own edit in the %s after a lost answer', async (box) => {
  const page = await editing(await db.insert(box, failedColumns()), '{"fixed":42}');
  let edits = 0;
  await page.route('**/requests', async (route) => {
    if (typeof route.request().postDataJSON().payload !== 'string' || ++edits > 1) return route.continue();
    await route.fetch();
    await route.abort();
  });
  await confirm(page);
  await see(page, 'Your edit may have been made all the same.');
  await confirm(page);
  await see(page, 'a later check found your edit made');
  expect(await db.rows(box, { state: 0 })).toMatchObject([{ payload: '{"fixed":42}' }]);
});

it('offers no edit of a message that has failed again since its page was loaded', async () => {
  const id = await row(failedColumns({ processed_at_utc: daysAgo(1) }));
  const page = await browser.newPage();
  await page.goto(`${running.url}#message?id=${id}`);
  await button(page, 'Edit and requeue').waitFor();
  await db.update('outbox', failedColumns());
  await button(page, 'Edit and requeue').click();
  await see(page, 'has failed since you saw it');
  expect(await button(page, 'Requeue 1 message').count()).toBe(0);
});

it('keeps an edit whose message has failed again, and sends it after showing the new error', async () => {
  const id = await db.insert('inbox', failedColumns({ processed_at_utc: daysAgo(1) }));
  const page = await editing(id, '{"fixed":42}');
  await button(page, 'Requeue 1 message').waitFor();
  await db.update('inbox', failedColumns({ last_error: 'No card' }));
  await confirm(page);
  await see(page, /has failed again.*No card/);
  expect(await db.count('inbox', { state: 0 })).toBe(0);
  await confirm(page);
  await see(page, 'Requeued 1 message.');
  expect(await db.rows('inbox', { state: 0 })).toMatchObject([{ payload: '{"fixed":42}' }]);
});
