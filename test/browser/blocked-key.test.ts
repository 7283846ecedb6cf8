import { afterAll, expect, it, vi } from 'vitest';
import { inboxHandlerFor } from '../../shared/lambda/functions/inbox-handler.ts';
import { closeConnections } from '../../shared/lambda/runtime/connections.ts';
import { readSettings } from '../../shared/lambda/settings/environment.ts';
import { startConsoleProcess } from '../support/console.ts';
import { engine } from '../support/engine/engine.ts';
import { lambdaEngine } from '../support/engine/lambda.ts';
import { inboxRow } from '../support/inbox-rows.ts';
import { inspect, pictured, watchedBrowser } from './browser.ts';

const db = await engine.createDatabase(pictured);
const messageType = 'order.placed';

// Seven customers have eight orders each, and a real handler fails on the first of each.
await db.inbox.ingest(
  Array.from({ length: 56 }, (_, n) =>
    inboxRow({ messageType, externalMessageId: `order/${1800 + n}`, partitionKey: `customer-${n % 7}` }),
  ),
);
vi.stubEnv('POWERTOOLS_LOG_LEVEL', 'SILENT');
const settings = readSettings({ RELAYBOX_DATABASE_URL: db.url, RELAYBOX_SOURCE: 'billing' });
await inboxHandlerFor(lambdaEngine)({ messageType, maxRetries: 0, settings }, () => {
  throw new Error('The customer has no billing address');
})({});
await closeConnections();

const running = await startConsoleProcess(['--url', db.url]);
const browser = await watchedBrowser();
afterAll(async () => {
  await running.stop();
  await db.drop();
});

async function open(view: string) {
  const page = await browser.newPage();
  await page.goto(`${running.url}#${view}`);
  return page;
}

it('names the service, and does not call a lane with blocked keys ready', async () => {
  const page = await open('overview');
  await inspect(page);
  expect(await page.locator('.where .strong').textContent()).toBe('billing');
  expect(await page.locator('.lanes .badge').allTextContents()).toEqual(['7 blocked keys']);
  await page.setViewportSize({ width: 375, height: 812 });
  await inspect(page);
});

it('leads from the last message of a long key to the Failed message that blocks it', async () => {
  const rows = await db.rows('inbox', { partition_key: 'customer-0' });
  const ids = rows.toSorted((a, b) => Number(a.sequence) - Number(b.sequence)).map(({ id }) => String(id));
  const page = await open(`message?id=${ids.at(-1)}`);
  await inspect(page);
  const head = page.locator('.queue li').first();
  expect(await head.textContent()).toBe('order.placedorder/1800Failed');
  expect(await head.getByRole('link').getAttribute('href')).toContain(ids[0]);
});
