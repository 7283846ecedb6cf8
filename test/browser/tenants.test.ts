/** An operator learns whose backlog it is, and removes a tenant. */
import type { Page } from 'playwright-core';
import { afterAll, beforeEach, expect, it } from 'vitest';
import { State } from '../../shared/message/message.ts';
import { HOUR, LANE, tenantScenes } from '../shared/operations/tenant-scenes.ts';
import { startConsoleProcess } from '../support/console.ts';
import { engine } from '../support/engine/engine.ts';
import { failedColumns } from '../support/engine/operations.ts';
import { secondsFromNow } from '../support/engine/values.ts';
import { writeHistory } from '../support/history.ts';
import { button, inspect, inspectEveryLook, link, see, watchedBrowser } from './browser.ts';

const db = await engine.createDatabase();
const { add, claim, throttle } = tenantScenes(db);
const running = await startConsoleProcess(['--url', db.url, '--by', 'ada']);
const browser = await watchedBrowser({ timezoneId: 'UTC' });
beforeEach(() => db.clear());
afterAll(async () => {
  await running.stop();
  await db.drop();
});

const job = (tenant: string, columns = {}) => ({ message_type: LANE.messageType, tenant, ...columns });
const result = (page: Page) => page.getByRole('status').textContent();

async function open(view: string): Promise<Page> {
  const page = await browser.newPage();
  await page.goto(`${running.url}#${view}`);
  return page;
}

async function confirm(page: Page, name: string): Promise<void> {
  await page.getByRole('dialog').getByLabel('Reason').fill('account closed');
  await button(page, name).click();
  await page.getByRole('dialog').waitFor({ state: 'detached' });
}

it('the overview tells whose backlog it is, when it clears, and who is held until when', async () => {
  await add('acme', 3, 3 * HOUR);
  const held = await throttle();
  await db.insertMany(
    'inbox',
    Array(20_000).fill(job('importer', { created_at_utc: secondsFromNow(-2 * HOUR) })),
  );
  await claim(17);
  await db.insert(
    'inbox',
    job('importer', { state: State.Processed, processed_at_utc: secondsFromNow(HOUR) }),
  );
  const minute = (ago: number) => ({ processed: 500, backlog: 20_000 + 500 * ago });
  await writeHistory(db.operations, { days: 0.01, lanes: [{ lane: { box: 'inbox', ...LANE }, minute }] });

  const page = await open('overview');
  const row = page.getByRole('row').filter({ hasText: 'order.placed' });
  await row.getByText('20,000 to go, 500 fewer a minute. Clear in about 40 min.').waitFor();
  expect(await row.locator('.tenants a').allTextContents()).toEqual([
    '"importer" (2 h)',
    expect.stringMatching(/^"acme" \(3 h, held until \d+ \w+ \d{4}, \d\d:\d\d:\d\d\)$/),
  ]);
  expect(await row.locator('[data-label="Due"]').textContent()).toMatch(/^(9|10),000\+$/);
  await see(page, 'This is a backlog');
  await inspectEveryLook(page);

  await link(row, '"importer" (2 h)').click();
  await page.locator('.pick a').first().waitFor();
  expect(new Set(await page.locator('[data-label="Tenant"]').allTextContents())).toEqual(
    new Set(['importer']),
  );
  const [waiting] = await db.rows('inbox', { tenant: 'importer', state: State.Pending }, { columns: ['id'] });
  await see(await open(`trace?id=${waiting?.id}`), /It waits in a backlog.*"importer".*Clear in about/);
  await see(await open(`trace?id=${held}`), /Its tenant "acme" is held until \d+ \w+ \d{4}/);
  await link(await open(`message?id=${held}`), 'acme').waitFor();
});

it("Resume ends a tenant's hold", async () => {
  await add('acme', 1, HOUR);
  await throttle();
  const page = await open('overview');
  await see(page, /"acme" .*held until/);
  await button(page, 'Resume order.placed').click();
  await button(page.getByRole('dialog'), 'Resume').click();
  await see(page, 'The hold of 1 tenant has been ended.');
  expect(await claim(1)).toHaveLength(1);
});

it('a key that is hours behind is not flowing', async () => {
  await add('acme', 3, 3 * HOUR, { partitionKey: 'ledger' });
  await claim(1);
  const page = await open('overview');
  await see(page, 'A busy key is late');
  await see(page, /order.placed has a busy key, whose next message has been waiting for 3 h/);
  expect(await page.getByRole('heading', { level: 1 }).textContent()).toContain('your attention');
});

it('removes a tenant from both boxes, and says so until nothing is left', async () => {
  await add('gym-7', 1, HOUR);
  await claim(1);
  for (const tenant of ['gym-7', 'gym-70'])
    for (const box of ['inbox', 'outbox'] as const)
      for (const columns of [{}, failedColumns()]) await db.insert(box, job(tenant, columns));
  const page = await open('messages?box=inbox&messageType=order.placed&state=failed');
  await page.getByLabel('Tenant', { exact: true }).fill('gym-7');
  await button(page, 'Apply').click();
  const remove = button(page, 'Remove tenant "gym-7"');
  await remove.waitFor();
  await inspect(page);
  await remove.click();
  await button(page, 'Discard 4 messages').waitFor();
  await inspect(page);
  await confirm(page, 'Discard 4 messages');
  expect(await result(page)).toMatch(
    /^The removal is not finished.*still match 1 running message in the inbox/,
  );

  await db.expireInboxLeases();
  await remove.click();
  await confirm(page, 'Discard 1 message');
  expect(await result(page)).toMatch(/^Discarded 1 message. No pending or Failed message matches any more/);
  for (const box of ['inbox', 'outbox'] as const)
    expect(await db.count(box, { tenant: 'gym-70', state: State.Discarded })).toBe(0);
  await remove.click();
  await see(page, 'check the spelling');
});

it('names what the filters still match after a discard of ticked messages, but only in that list', async () => {
  await db.insertMany('inbox', [job('acme'), job('globex')]);
  for (const box of ['inbox', 'outbox'] as const) await db.insert(box, job('acme', failedColumns()));
  const page = await open('messages?box=inbox&tenant=acme&state=pending');
  await page.getByRole('checkbox').check();
  await inspectEveryLook(page);
  await button(page, 'Discard 1 selected').click();
  await confirm(page, 'Discard 1 message');
  const left = 'The filters still match 1 Failed message in the inbox and 1 Failed message in the outbox.';
  expect(await result(page)).toBe(`Discarded 1 message. ${left}`);
  await link(page, 'Due').click();
  await page.getByText(left).waitFor({ state: 'detached' });
});
