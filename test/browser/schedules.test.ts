import { afterAll, expect, it } from 'vitest';
import { jobRow } from '../../shared/inbox/schedules/moves.ts';
import { FIXED_KEY, scheduleType } from '../../shared/message/schedule.ts';
import { startConsoleProcess } from '../support/console.ts';
import { engine } from '../support/engine/engine.ts';
import { limits } from '../support/inbox-rows.ts';
import { button, inspect, see, watchedBrowser } from './browser.ts';

const db = await engine.createDatabase();
const running = await startConsoleProcess(['--url', db.url]);
const browser = await watchedBrowser();
afterAll(async () => {
  await running.stop();
  await db.drop();
});

it("shows a schedule under its handler's type, warns before it ends it, and runs it now", async () => {
  const schedule = jobRow('', scheduleType('cleanup.due'), FIXED_KEY);
  const transaction = await db.inbox.begin({ ...limits, internal: true });
  await db.inbox.add(transaction, [{ ...schedule, delaySeconds: 86_400 }]);
  await transaction.commit();
  const page = await browser.newPage();
  await page.goto(running.url.href);
  await page.getByRole('link', { name: '1 waiting in cleanup.due (schedule)' }).press('Enter');
  await see(page, 'Waits for its schedule');
  await page.getByRole('link', { name: /^cleanup\.due \(schedule\)/ }).click();
  await see(page, 'A schedule that waits for its next time');
  expect(await page.getByText('relaybox.schedule').count()).toBe(0);
  await inspect(page);
  await button(page, 'Discard').click();
  await see(page, 'This ends 1 schedule');
  await page.keyboard.press('Escape');
  await button(page, 'Run now').click();
  await button(page, 'Run this message').click();
  await see(page, 'The run is due');
});
