import { afterAll, expect, it } from 'vitest';
import { startConsoleProcess } from '../support/console.ts';
import { engine } from '../support/engine/engine.ts';
import { badNight } from './bad-night.ts';
import { button, enter, inspect, pictured, see, tabTo, watchedBrowser } from './browser.ts';

const db = await engine.createDatabase(pictured);
await badNight(db);
// The console counts for only 15 seconds, so with a running clock its totals would depend on the machine's speed.
const running = await startConsoleProcess(['--url', db.url, '--by', 'ada'], {
  NODE_OPTIONS: `--import ${new URL('stopped-clock.ts', import.meta.url).href}`,
});
const browser = await watchedBrowser();
afterAll(async () => {
  await running.stop();
  await db.drop();
});

it.each(['light', 'dark'] as const)('every view is accessible in the %s theme', async (colorScheme) => {
  const page = await browser.newPage();
  await page.emulateMedia({ colorScheme });
  await page.goto(running.url.href);
  await see(page, 'problems need your attention');
  await see(page, 'for the same reason: PaymentError: The provider answered 503');
  await inspect(page);
  expect(await page.locator('.findings li').last().textContent()).toContain('paused by grace');
  await page.getByRole('link', { name: 'Failed', exact: true }).click();
  await see(page, '100,000 Failed messages');
  await inspect(page);
  await page.getByRole('link', { name: 'answered 503' }).click();
  await see(page, '50+ messages');
  await inspect(page);
  await page.getByRole('row').getByRole('link').first().click();
  await button(page, 'Show payload').click();
  await see(page, '"customerId": 9007199254740993');
  await inspect(page);
  expect(await page.locator('.queue li').allTextContents()).toEqual([
    'This messagem1Failed',
    'order.shippedm2Parked',
    'order.placedm3Parked',
  ]);
  expect(await page.getByRole('link', { name: 'Open trace' }).getAttribute('href')).toContain(
    '1-4bf92f35-77b34da6a3ce929d0e0e4736',
  );
  await button(page, 'Edit and requeue').click();
  await see(page, 'Requeue 1 message');
  await inspect(page);
});

it('at 3 am, at 375 px and by keyboard: find why payments fail, requeue only the 503s, pause a destination for 2 h', async () => {
  const page = await browser.newPage();
  await page.setViewportSize({ width: 375, height: 812 });
  await page.goto(running.url.href);
  await inspect(page);
  await enter(page.getByRole('link', { name: 'See why: payment.requested' }));
  const group = page.locator('.groups li', { hasText: 'answered 503' });
  await enter(group.getByRole('link', { name: 'Open the latest' }));
  await see(page, 'src/payments/provider.ts:48');
  await inspect(page);

  await page.goBack();
  await tabTo(button(group, 'Requeue this group'));
  await inspect(page);
  await page.keyboard.press('Enter');
  await enter(button(page, 'Requeue 41,000 messages'));
  await see(page, 'Requeued 41,000 messages.');
  const postgres = `SELECT state, last_error LIKE '%answered 503%' AS "is503", count(*)::int FROM inbox_messages WHERE last_error IS NOT NULL GROUP BY 1, 2 ORDER BY 1`;
  expect(await db.sql({ postgres, sqlserver: '' })).toEqual([
    { state: 0, is503: true, count: 41_000 },
    { state: 3, is503: false, count: 59_000 },
  ]);

  await enter(page.getByRole('link', { name: 'Overview' }));
  await enter(button(page, 'Pause orders'));
  await tabTo(page.getByLabel('Reason'));
  await page.keyboard.type('INC-12');
  await page.keyboard.press('Tab');
  await page.keyboard.press('2');
  await inspect(page);
  await enter(button(page, 'Pause'));
  await see(page, 'Paused orders for 2 h.');
  expect(
    (await db.secondsLeft('lanes', 'paused_until_utc', { destination: 'orders', paused_by: 'ada' }))[0],
  ).toBeCloseTo(7200, -3);
  await tabTo(button(page, 'Resume orders'));
  await inspect(page);
});
