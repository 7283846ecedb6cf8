import { afterAll, beforeEach, expect, it } from 'vitest';
import { startConsoleProcess } from '../support/console.ts';
import { engine } from '../support/engine/engine.ts';
import { failedColumns, operatingOn } from '../support/engine/operations.ts';
import { writeHistory } from '../support/history.ts';
import { button, hasFocus, link, see, watchedBrowser } from './browser.ts';
import { stillPage } from './still-page.ts';
import { lanes } from './week.ts';

const db = await engine.createDatabase();
const { ask, row } = operatingOn(db);
const running = await startConsoleProcess(['--url', db.url]);
const browser = await watchedBrowser();
beforeEach(() => db.clear());
afterAll(async () => {
  await running.stop();
  await db.drop();
});

const open = () => stillPage(browser, running.url.href);

async function pause(destination: string) {
  await ask({ command: 'pause', destination, by: 'grace', reason: 'INC-12' });
}

it('reloads the findings and the charts as soon as the database is back', async () => {
  const { page, pass, fail, heal } = await open();
  fail(() => true);
  await pass(60);
  await see(page, 'Status unavailable');
  await db.insertMany('outbox', Array(50).fill(failedColumns()));
  heal();
  await pass(10);
  expect(await page.locator('.findings').textContent()).toContain('50 Failed');
  expect(await page.getByRole('alert').count()).toBe(0);
});

it.each(['traffic', 'messages?box=outbox&state=failed'])(
  'recovers from a Refresh of %s in an outage',
  async (view) => {
    await row(failedColumns());
    const { page, pass, settle, fail, heal } = await stillPage(browser, `${running.url}#${view}`);
    const shown = await page.locator('main option, main h2').allTextContents();
    fail(() => true);
    await button(page, 'Refresh').click();
    await settle();
    await see(page, 'The database is away.');
    heal();
    await pass(10);
    expect(await page.getByRole('alert').count()).toBe(0);
    expect(await page.locator('main option, main h2').allTextContents()).toEqual(shown);
  },
);

it('keeps the times of a trace as they were loaded', async () => {
  const id = await row();
  const { page, pass } = await stillPage(browser, `${running.url}#trace?id=${id}`);
  const times = await page.locator('.way .legend').textContent();
  await pass(600);
  await see(page, 'This view is');
  expect(await page.locator('.way .legend').textContent()).toBe(times);
});

it('lets a slow doctor finish while the status comes and goes, and then asks once more', async () => {
  const { page, pass, hold, fail, heal } = await open();
  const calls: ReturnType<typeof hold>[] = [];
  await row({ sequence: null });
  for (const isDown of [true, false, true, false]) {
    heal();
    calls.push(hold(({ command }) => command === 'doctor'));
    if (isDown) fail(({ command }) => command === 'status');
    await pass(10);
  }
  expect(calls.flat()).toHaveLength(1);
  await calls.flat()[0]?.answer();
  expect(await page.locator('.findings').textContent()).toContain('sequence');
  expect(calls.flat()).toHaveLength(2);
  await calls.flat()[1]?.answer();
  expect(calls.flat()).toHaveLength(2);
});

it("does not hand the focus to another lane's button when a finding goes", async () => {
  await pause('bank');
  await pause('mail');
  const { page, pass } = await open();
  await button(page.locator('.findings li', { hasText: 'bank was paused' }), 'Resume').focus();
  await ask({ command: 'resume', destination: 'bank', by: 'grace' });
  await pass(60);
  expect(await page.locator('.findings :focus').count()).toBe(0);
});

it('keeps the focus on a finding while others come before it and go', async () => {
  await pause('mail');
  const { page, pass } = await open();
  const resume = button(page.locator('.findings li', { hasText: 'mail was paused' }), 'Resume');
  await resume.focus();
  await pause('bank');
  await pass(60);
  expect(await hasFocus(resume)).toBe(true);
  await ask({ command: 'resume', destination: 'bank', by: 'grace' });
  await pass(60);
  expect(await hasFocus(resume)).toBe(true);
});

it.each(['bank', 'mail'])('keeps the focus on %s when two findings change places', async (name) => {
  await pause('bank');
  await pause('mail');
  const { page, pass } = await open();
  const paused = page.locator('.findings li', { hasText: 'was paused' });
  const resume = button(paused.filter({ hasText: name }), 'Resume');
  await resume.focus();
  await page.route('**/requests', async (route) => {
    const json = await (await route.fetch({ headers: await route.request().allHeaders() })).json();
    json.findings?.reverse();
    await route.fulfill({ json });
  });
  await pass(60);
  expect(await paused.first().textContent()).toContain('mail');
  expect(await hasFocus(resume)).toBe(true);
});

it("keeps the focus on a lane's count when the column of charts appears", async () => {
  await row(failedColumns());
  const { page, pass } = await open();
  const count = link(page, '1 failed in orders');
  await count.focus();
  await writeHistory(db.operations, { days: 0.1, lanes });
  await pass(60);
  await page.getByRole('columnheader', { name: 'Last 24 hours' }).first().waitFor();
  expect(await hasFocus(count)).toBe(true);
});
