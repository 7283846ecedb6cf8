/** Everyday questions, each answered from the overview with at most two clicks, or one text. */
import type { Page } from 'playwright-core';
import { afterAll, expect, it } from 'vitest';
import { TREND_SECONDS } from '../../shared/operations/wording/time-to-clear.ts';
import { startConsoleProcess } from '../support/console.ts';
import { engine } from '../support/engine/engine.ts';
import { button, enter, inspect, link, lookUp, pictured, see, tabTo, watchedBrowser } from './browser.ts';
import { busyWeek, CUSTOMER } from './week.ts';

const db = await engine.createDatabase(pictured);
const running = await startConsoleProcess(['--url', db.url]);
const browser = await watchedBrowser();
afterAll(async () => {
  await running.stop();
  await db.drop();
});
const recordedAt = await busyWeek(db);

async function overview(): Promise<Page> {
  const page = await browser.newPage();
  await page.goto(running.url.href);
  return page;
}

const chart = (page: Page, name: string) =>
  page.locator('.chart', { has: page.getByRole('heading', { name }) });

it('is it flowing as much as yesterday, and will the backlog clear?', async () => {
  const page = await browser.newPage();
  // No maintain function adds samples, and old ones give no forecast. So the forecast's clock stands still.
  await page.route('**/requests', async (route) => {
    if (route.request().postDataJSON().since !== TREND_SECONDS) return route.continue();
    const response = await route.fetch({ headers: await route.request().allHeaders() });
    await route.fulfill({ response, json: { ...(await response.json()), now: recordedAt } });
  });
  await page.goto(running.url.href);
  await chart(page, 'Published')
    .getByText(/in all, \+\d% vs. the day before/)
    .waitFor();
  await see(page, '6,200 to go, 55 fewer a minute. Clear in about 2 h.');
  await inspect(page, 'overview');
  await page.setViewportSize({ width: 1280, height: 741 });
  await inspect(page, 'glance', false);
  await page.unrouteAll({ behavior: 'wait' });
  expect((await db.count('inbox')) + (await db.count('outbox'))).toBeGreaterThan(1_000_000);
});

it('which handler got slower, and what is due tonight?', async () => {
  const page = await overview();
  await link(page, 'Traffic').click();
  const slower = page.getByRole('row').filter({ has: page.locator('.slower') });
  expect(await slower.textContent()).toContain('invoice.create');
  await chart(page, 'Due in the next 24 hours').getByText('subscription.renew 2,400').waitFor();
  await inspect(page);
});

it('since when does it fail, and was that a deployment?', async () => {
  const page = await overview();
  await page.getByTitle('Traffic of payment.requested').click();
  await chart(page, 'Messages that became Failed')
    .getByText(/the first on \d+ \w+, \d\d:\d\d/)
    .waitFor();
  await see(page, /Release v2\.41\.0 on/);
});

it("what happened to this customer's order, and where did its time go?", async () => {
  const page = await overview();
  await lookUp(page, CUSTOMER);
  await page.getByRole('heading', { name: '6 messages' }).waitFor();
  await inspect(page);
  await link(page, 'order-228560').first().click();
  await see(page, 'The longest step: payment.requested, 18 s failing and retrying.');
  await inspect(page, 'trace');
  // The reminder's hours of delay must leave the request most of the track.
  const retries = await page.locator('.track .amber').boundingBox();
  expect(retries?.width).toBeGreaterThan(300);
});

it('what just happened?', async () => {
  const page = await overview();
  await link(page, 'Messages').click();
  await see(page, 'Handled');
  await db.insert('outbox', { message_type: 'order.cancelled' });
  await see(page, 'order.cancelled → orders');
});

it('a long search can be stopped, continued and narrowed', async () => {
  const page = await overview();
  const gate = Promise.withResolvers<void>();
  const someFound = /Searching… [1-6] so far/;
  // On a busy machine, the first match can take several requests.
  await page.route('**/requests', async (route) => {
    if (route.request().postDataJSON().after && (await page.getByText(someFound).count())) await gate.promise;
    await route.continue();
  });
  await lookUp(page, CUSTOMER);
  await see(page, someFound);
  await button(page, 'Stop').click();
  await see(page, /\d\+ messages/);
  gate.resolve();
  await button(page, 'Search further').click();
  await see(page, /^6 messages/);
  await page.getByLabel('Destination or type').selectOption({ label: 'Outbox: payments' });
  await see(page, /^1 message$/);
});

it('the keyboard reads a chart, and goes from a bar to its messages', async () => {
  const page = await overview();
  await enter(link(page, 'Traffic'));
  const failures = page.getByRole('slider', { name: 'Messages that became Failed' });
  await tabTo(failures);
  for (let presses = 0; presses < 17; presses++) await page.keyboard.press('ArrowLeft');
  expect(await failures.getAttribute('aria-valuetext')).toMatch(/Became Failed: [1-9]/);
  await inspect(page);
  await page.keyboard.press('Enter');
  await see(page, 'Handled per minute');
  await tabTo(failures);
  for (let presses = 0; presses < 8; presses++) await page.keyboard.press('PageDown');
  await inspect(page);
  await page.keyboard.press('Enter');
  await see(page, 'unknown field "taxCode"');
});

it.for([
  [1280, 'light'],
  [1280, 'dark'],
  [375, 'light'],
  [375, 'dark'],
] as const)('every view is accessible at %i px in the %s theme', async ([width, colorScheme]) => {
  const page = await overview();
  await page.setViewportSize({ width, height: 812 });
  await page.emulateMedia({ colorScheme });
  for (const [view, text] of [
    ['overview', 'vs. the day before'],
    ['traffic', 'Changes are against'],
    ['traffic?box=outbox&period=7d', 'Published per 2 h'],
    ['messages', 'Latest messages'],
    ['trace?id=order-228560', 'The longest step'],
  ] as const) {
    await page.goto(`${running.url}#${view}`);
    await see(page, text);
    await inspect(page);
  }
  await lookUp(page, 'taxCode');
  await see(page, '50+ messages');
  await inspect(page);
});
