import type { Page } from 'playwright-core';
import { afterAll, beforeEach, expect, it } from 'vitest';
import { startConsoleProcess } from '../support/console.ts';
import { engine } from '../support/engine/engine.ts';
import { failedColumns, operatingOn } from '../support/engine/operations.ts';
import { button, hasFocus, inspectEveryLook, see, watchedBrowser } from './browser.ts';
import { stillPage } from './still-page.ts';

const db = await engine.createDatabase();
const { row, outboxRow } = operatingOn(db);
const running = await startConsoleProcess(['--url', db.url]);
const browser = await watchedBrowser();
beforeEach(() => db.clear());
afterAll(async () => {
  await running.stop();
  await db.drop();
});

const open = (view: string) => stillPage(browser, `${running.url}#${view}`);

/** The description that Chromium gives a screen reader. */
async function descriptionOf(page: Page): Promise<string> {
  const session = await browser.newCDPSession(page);
  const { nodes } = await session.send('Accessibility.getFullAXTree');
  return nodes.find(({ role }) => role?.value === 'dialog')?.description?.value ?? '';
}

/** Opens the dialog that discards a message. Back leads to another message. */
async function discardingTheSecond() {
  const [first, second] = [await row(failedColumns()), await row(failedColumns())];
  const still = await open(`message?id=${first}`);
  const { page, settle } = still;
  // The console's link has a token, so `goto` would load the page again.
  await page.evaluate(`location.hash = 'message?id=${second}'`);
  await see(page, second);
  await button(page, 'Discard').click();
  await page.getByLabel('Reason').fill('a test order');
  await button(page, 'Discard 1 message').waitFor();
  const back = async () => {
    await page.goBack();
    await see(page, first);
    await settle();
  };
  return { ...still, second, back };
}

it('Back closes a dialog, and changes nothing', async () => {
  const { page, second, back } = await discardingTheSecond();
  await back();
  expect(await page.getByRole('dialog').count()).toBe(0);
  expect(await hasFocus(page.getByRole('main'))).toBe(true);
  expect((await outboxRow(second)).state).toBe(3);
});

it('Back leaves a running change in sight, and its result says that it is about another view', async () => {
  const { page, hold, heal, back } = await discardingTheSecond();
  const held = hold(({ command }) => command === 'discard');
  await button(page, 'Discard 1 message').click();
  await back();
  await button(page, 'Stop').waitFor();
  await held[0]?.fail();
  expect(await page.getByRole('dialog').textContent()).toContain('The database is away.');
  heal();
  await button(page, 'Discard 1 message').click();
  await see(page, 'Discarded 1 message.');
  expect(await page.getByRole('status').textContent()).toBe(
    'In the view that you left: Discarded 1 message.',
  );
});

it('stays in front while its change hangs, reacts to Stop, and then does what it says', async () => {
  const id = await row(failedColumns());
  const { page, hold, heal, settle } = await open('failed');
  await button(page, 'Discard this group').click();
  await page.getByLabel('Reason', { exact: true }).fill('junk');
  await button(page, 'Discard 1 message').waitFor();
  const held = hold(({ command }) => command === 'discard');
  await button(page, 'Discard 1 message').click();
  await button(page, 'Stop').click();
  await see(page, 'Stopping.');
  for (let presses = 0; presses < 3; presses++) {
    await page.keyboard.press('Escape');
    await settle();
  }
  expect(await page.locator('dialog:modal').count()).toBe(1);
  heal();
  await held[0]?.fail();
  expect(await page.getByLabel('Reason', { exact: true }).inputValue()).toBe('junk');

  // Even a dialog that replaces an open one starts afresh.
  await button(page, 'Requeue this group').dispatchEvent('click');
  await button(page, 'Requeue 1 message').click();
  await see(page, 'Requeued 1 message.');
  expect((await outboxRow(id)).state).toBe(0);
});

it('describes itself with its subject, its effect and a late warning, but not with its fields', async () => {
  const id = await row({ next_attempt_at_utc: '2999-01-01T00:00:00Z' });
  const { page } = await open(`message?id=${id}`);
  await button(page, 'Discard').click();
  await button(page, 'Discard 1 message').waitFor();
  const description = await descriptionOf(page);
  for (const part of [id, 'This cannot be undone.', '1 scheduled message'])
    expect(description).toContain(part);
  expect(description).not.toContain('Your name');
  await inspectEveryLook(page);
});

it('Enter in a field does nothing during the count, then leads to the count, and only there confirms', async () => {
  const id = await row(failedColumns());
  const { page, hold, heal, settle } = await open('failed');
  const held = hold(({ dryRun }) => dryRun === true);
  await button(page, 'Discard this group').press('Enter');
  await page.keyboard.type('obsolete');
  await page.keyboard.press('Enter');
  await settle();
  heal();
  await held[0]?.answer();
  const reason = page.getByLabel('Reason', { exact: true });
  expect(await hasFocus(reason)).toBe(true);
  expect(await reason.inputValue()).toBe('obsolete');

  // The second is the repeat of a key that is held down.
  await page.keyboard.down('Enter');
  await page.keyboard.down('Enter');
  await page.keyboard.up('Enter');
  await settle();
  expect((await outboxRow(id)).state).toBe(3);
  expect(await hasFocus(button(page, 'Discard 1 message'))).toBe(true);

  await page.keyboard.press('Enter');
  await see(page, 'Discarded 1 message.');
});

it('does not put the confirming button where Cancel was during the count', async () => {
  await row(failedColumns());
  const { page, hold, heal, settle } = await open('failed');
  const held = hold(({ dryRun }) => dryRun === true);
  await button(page, 'Discard this group').click();
  await settle();
  const before = await button(page, 'Cancel').boundingBox();
  heal();
  await held[0]?.answer();
  await button(page, 'Discard 1 message').waitFor();
  expect((await button(page, 'Cancel').boundingBox())?.x).toBe(before?.x);
});

it('Enter confirms at once if there is nothing to count', async () => {
  await row();
  const { page } = await open('overview');
  await button(page, 'Pause orders').press('Enter');
  await page.keyboard.type('INC-12');
  await page.keyboard.press('Enter');
  await see(page, 'Paused orders until you resume it.');
});
