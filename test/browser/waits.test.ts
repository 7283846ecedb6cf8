import { afterAll, expect, it } from 'vitest';
import { startConsoleProcess } from '../support/console.ts';
import { engine } from '../support/engine/engine.ts';
import { secondsFromNow } from '../support/engine/values.ts';
import { addWaitingJobs } from '../support/engine/waiting-jobs.ts';
import { button, inspect, see, watchedBrowser } from './browser.ts';

const db = await engine.createDatabase();
const running = await startConsoleProcess(['--url', db.url]);
const browser = await watchedBrowser();
afterAll(async () => {
  await running.stop();
  await db.drop();
});

it('says why jobs wait, and warns before it discards a scheduled one', async () => {
  const { poll, job } = await addWaitingJobs(db);
  const page = await browser.newPage();
  await page.goto(running.url.href);
  await see(page, '2 scheduled, 12 not ready');
  // The charts load later, and could move the link from under a click.
  await page.getByRole('link', { name: '15 waiting in' }).press('Enter');
  await see(page, 'Scheduled by a delay');
  await page.goto(`${running.url}#message?id=${poll}`);
  await see(page, 'Why it waits');
  expect(await page.getByText('What went wrong').count()).toBe(0);
  await inspect(page);
  await page.getByRole('link', { name: 'Follow this message' }).click();
  await see(page, 'Nothing is held up');
  await see(page, 'Not yet (wait 1 of 120): the video is rendering');
  await page.goto(`${running.url}#message?id=${job}`);
  await button(page, 'Discard').click();
  await see(page, 'This includes 1 scheduled message');
});

it('leaves a running attempt out of the count of failures', async () => {
  const id = await db.insert('inbox', {
    message_type: 'report.asked',
    state: 1,
    retry_count: 38,
    locked_until_utc: secondsFromNow(86_400),
  });
  const page = await browser.newPage();
  await page.goto(`${running.url}#messages?box=inbox&messageType=report.asked&state=pending`);
  await page.getByRole('cell', { name: /\b37$/ }).waitFor();
  await page.goto(`${running.url}#message?id=${id}`);
  await see(page, '37 times');
});
