import type { Page } from 'playwright-core';
import { afterAll, beforeEach, expect, it } from 'vitest';
import { startConsoleProcess } from '../support/console.ts';
import { engine } from '../support/engine/engine.ts';
import { operatingOn } from '../support/engine/operations.ts';
import { secondsFromNow } from '../support/engine/values.ts';
import { button, inspect, see, watchedBrowser } from './browser.ts';

const db = await engine.createDatabase();
const { ask } = operatingOn(db);
const running = await startConsoleProcess(['--url', db.url, '--by', 'bob']);
const browser = await watchedBrowser();
beforeEach(() => db.clear());
afterAll(async () => {
  await running.stop();
  await db.drop();
});

const pause = (by: string, more: object = {}) =>
  ask({ command: 'pause', destination: 'orders', by, reason: 'charges twice', ...more });
const confirm = (page: Page, verb: string) => button(page.getByRole('dialog'), verb).click();

async function pauses() {
  return (await ask({ command: 'status' })).lanes.flatMap(({ pause }) => pause ?? []);
}

async function open(view = ''): Promise<Page> {
  const page = await browser.newPage();
  await page.goto(`${running.url}#${view}`);
  return page;
}

async function pausingByName(name: string): Promise<Page> {
  const page = await open();
  await button(page, 'Pause by name').click();
  await page.getByRole('dialog').getByLabel('Destination').fill(name);
  await page.getByLabel('Reason').fill('upgrade');
  return page;
}

it("shortens a colleague's pause that began while the dialog was open only with consent", async () => {
  const page = await pausingByName('orders');
  await page.getByLabel('Duration').selectOption('3600');
  await pause('ada');
  await confirm(page, 'Pause');
  await see(page, 'paused by ada (charges twice)');
  expect(await pauses()).toMatchObject([{ by: 'ada', until: null }]);
  await inspect(page);
  await page.getByLabel('Take over').check();
  await confirm(page, 'Pause');
  await see(page, 'Paused orders for 60 min.');
  expect(await pauses()).toMatchObject([{ by: 'bob' }]);
});

it('says whose pause a resume ends, and asks again if it has become another one', async () => {
  await pause('ada');
  const page = await open();
  await button(page, 'Resume orders').click();
  await see(page, 'This ends the pause by ada (charges twice)');
  await pause('grace', { takeOver: true });
  await confirm(page, 'Resume');
  await see(page, 'stays paused by grace');
  expect(await pauses()).toMatchObject([{ by: 'grace' }]);
  await page.getByLabel('Take over').check();
  await confirm(page, 'Resume');
  await see(page, 'Resumed orders. This ended the pause by grace');
  expect(await pauses()).toEqual([]);
});

it('replaces no pause that a script has made under the same name, until you have seen it', async () => {
  const page = await pausingByName('orders');
  await page.getByLabel('Duration').selectOption('900');
  await pause('bob');
  await confirm(page, 'Pause');
  await see(page, 'Take over the pause by bob (charges twice), which lasts until it is resumed');
  expect(await pauses()).toMatchObject([{ reason: 'charges twice', until: null }]);
});

it('takes a tick only for the pause that it names', async () => {
  await pause('ada');
  const page = await open();
  await button(page, 'Resume orders').click();
  await pause('grace', { takeOver: true });
  await confirm(page, 'Resume');
  await page.getByLabel('Take over the pause by grace').check();
  await pause('linus', { takeOver: true });
  await confirm(page, 'Resume');
  expect(await page.getByLabel('Take over the pause by linus').isChecked()).toBe(false);
  expect(await pauses()).toMatchObject([{ by: 'linus' }]);
});

it("leaves the handler's hold if a colleague has confirmed the same resume first", async () => {
  await db.insert('inbox', { message_type: 'pay' });
  await ask({ command: 'pause', messageType: 'pay', by: 'ada', reason: 'INC-12' });
  await db.update('inboxLanes', { throttled_until_utc: secondsFromNow(3600) });
  const [first, second] = [await open(), await open()];
  for (const page of [first, second]) await button(page, 'Resume pay').click();
  await confirm(first, 'Resume');
  await see(first, 'Resumed pay.');
  await confirm(second, 'Resume');
  await see(second, 'pay had already been resumed.');
  expect((await ask({ command: 'status' })).lanes).toMatchObject([{ state: 'throttled' }]);
});

it('refuses a name that would stop nothing, and takes a consent only for that name', async () => {
  await db.insert('inbox', { message_type: 'email.send' });
  const page = await pausingByName('email.sent');
  await confirm(page, 'Pause');
  await see(page, 'Did you mean the type "email.send"?');
  expect(await page.getByRole('dialog').textContent()).not.toContain('--');
  await page.getByLabel('Pause this name anyway').check();
  await page.getByRole('dialog').getByLabel('Destination').fill('email.send');
  await confirm(page, 'Pause');
  await see(page, 'the destination "email.send" has no messages');
  expect(await pauses()).toEqual([]);
  await page.getByLabel('Pause this name anyway').check();
  await confirm(page, 'Pause');
  await see(page, 'Paused email.send until you resume it.');
});

it('stops saying that a lane is paused once a colleague has resumed it', async () => {
  await db.insert('outbox', { destination: 'orders' });
  const page = await pausingByName('orders');
  await confirm(page, 'Pause');
  await button(page, 'Resume orders').waitFor();
  expect(await page.getByRole('status').textContent()).toBe('Paused orders until you resume it.');
  await ask({ command: 'resume', destination: 'orders', by: 'ada', takeOver: true });
  await button(page, 'Refresh').click();
  await page.getByText('until you resume it').waitFor({ state: 'detached' });
});
