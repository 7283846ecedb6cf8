import { afterAll, expect, it } from 'vitest';
import { startConsoleProcess } from '../support/console.ts';
import { engine } from '../support/engine/engine.ts';
import { failedColumns } from '../support/engine/operations.ts';
import { daysAgo, secondsFromNow } from '../support/engine/values.ts';
import { inspect, watchedBrowser } from './browser.ts';
import { stillPage } from './still-page.ts';

const stem =
  'com.example.logistics.warehouse.fulfilment.contracts.events.international.ShipmentCustomsDeclaration';
const types = [`${stem}Accepted`, `${stem}Rejected`, `${stem.replace('fulfilment', 'returns')}Accepted`];

const db = await engine.createDatabase();
let id = '';
for (const message_type of types) {
  const columns = { message_type, correlation_id: 'order-1' };
  id = await db.insert('inbox', { ...columns, state: 3, processed_at_utc: daysAgo(0), last_error: 'no' });
  await db.insert('inbox', { ...columns, next_attempt_at_utc: secondsFromNow(7200) });
  await db.insert('outbox', failedColumns({ message_type, partition_key: message_type }));
}
await db.insert('inbox', { message_type: 'subscription.renewal.reminder_requested' });
const running = await startConsoleProcess(['--url', db.url]);
const browser = await watchedBrowser();
afterAll(async () => {
  await running.stop();
  await db.drop();
});

const open = (view: string) => stillPage(browser, `${running.url}#${view}`);

it.each([
  ['overview', '.lanes th'],
  ['failed', '.groups p'],
  ['messages?box=inbox&state=failed', '.pick'],
  ['messages?box=outbox&state=failed', '.pick'],
  ['trace', '.pick'],
  ['trace', '.hold-ups .strong'],
])('%s shows whole names in %s', async (view, selector) => {
  const { page } = await open(view === 'trace' ? `trace?id=${id}` : view);
  const text = (await page.locator(selector).allTextContents()).join();
  for (const type of types) expect(text).toContain(type);
  await page.setViewportSize({ width: 375, height: 812 });
  await inspect(page);
});

it.each([
  ['failed', 'option'],
  ['traffic', '.legend li'],
  ['messages?box=outbox&state=failed', '[data-label="Key"]'],
])('%s tells shortened names apart in %s', async (view, selector) => {
  const { page } = await open(view);
  const names = await page.locator(selector, { hasText: 'com.example' }).allTextContents();
  expect(new Set(names).size).toBe(types.length);
  expect(names.join()).toMatch(/….*Rejected/);
  await page.setViewportSize({ width: 375, height: 812 });
  await inspect(page);
});

it.each([
  ['overview', '.lanes tbody th a'],
  ['messages?box=inbox&state=failed', '.pick a'],
])('%s wraps a name only between its words', async (view, selector) => {
  const { page } = await open(view);
  const brokenWords = await page.locator(selector).evaluateAll((links) =>
    links
      .flatMap((link) => [...link.childNodes])
      .filter((node) => {
        const range = document.createRange();
        range.selectNode(node);
        return node instanceof Text && range.getClientRects().length > 1;
      })
      .map(({ textContent }) => textContent),
  );
  expect(await page.locator(selector).count()).toBeGreaterThan(2);
  expect(brokenWords).toEqual([]);
});
