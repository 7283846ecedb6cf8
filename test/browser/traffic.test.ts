import { expect, it, onTestFinished } from 'vitest';
import { startConsoleProcess } from '../support/console.ts';
import { engine } from '../support/engine/engine.ts';
import { secondsFromNow } from '../support/engine/values.ts';
import { writeHistory } from '../support/history.ts';
import { inspect, inspectEveryLook, link, lookUp, see, watchedBrowser } from './browser.ts';
import { lanes } from './week.ts';

const browser = await watchedBrowser();

async function emptyConsole() {
  const db = await engine.createDatabase();
  const running = await startConsoleProcess(['--url', db.url]);
  onTestFinished(async () => {
    await running.stop();
    await db.drop();
  });
  const page = await browser.newPage();
  return { db, page, open: (view: string) => page.goto(`${running.url}#${view}`) };
}

it('says why an empty database has nothing to show', async () => {
  const { page, open } = await emptyConsole();
  for (const [view, text] of [
    ['overview', 'Nothing is pending or Failed.'],
    ['traffic', 'Nothing is recorded yet.'],
    ['messages', 'No recent messages.'],
  ] as const) {
    await open(view);
    await see(page, text);
    await inspectEveryLook(page);
  }
});

it('says so if the table of traffic is missing', async () => {
  const { db, page, open } = await emptyConsole();
  await db.sql({ postgres: 'DROP TABLE relaybox_traffic', sqlserver: '' });
  await open('traffic');
  expect(await page.getByRole('alert').textContent()).toContain('relaybox_traffic');
});

it('draws what was not measured as a gap, and the newest bar pale', async () => {
  const { db, page, open } = await emptyConsole();
  await writeHistory(db.operations, { days: 2, lanes, gap: { fromMinutesAgo: 840, toMinutesAgo: 600 } });
  await open('traffic?box=outbox');
  // The gap does not count as a drop.
  await see(page, /\+\d% vs. the day before/);
  const published = page.getByRole('slider', { name: 'Published per' });
  expect(await published.locator('.gap').count()).toBe(1);
  expect(await published.locator('.indigo.pale').getAttribute('d')).not.toBe('');
  await published.hover();
  await see(page, 'Published not measured');
  await inspectEveryLook(page);
  await link(page, 'Overview').click();
  await see(page, 'Handled per 15 min');
  await see(page, 'skipped a part of this period');
  await inspectEveryLook(page);
});

it("shows markup in a type, an error and a release's name as text", async () => {
  const { db, page, open } = await emptyConsole();
  const evil = `<img src=x>\u202e${'W'.repeat(80)}`;
  const lane = { box: 'inbox', consumer: '', messageType: evil } as const;
  await db.insert('inboxLanes', { message_type: evil, last_claim_at_utc: secondsFromNow(0) });
  const id = await db.insert('inbox', {
    message_type: evil,
    last_error: evil,
    correlation_id: evil,
    next_attempt_at_utc: secondsFromNow(7200),
  });
  const releases = [{ minutesAgo: 5, name: evil }];
  await writeHistory(db.operations, {
    days: 0.1,
    lanes: [{ lane, minute: () => ({ processed: 1 }) }],
    releases,
  });
  await page.setViewportSize({ width: 375, height: 812 });
  for (const [go, text] of [
    [() => open('overview'), 'Handled per'],
    [() => open('traffic'), 'Release <img src=x>'],
    [() => open(`traffic?${new URLSearchParams(lane)}`), 'Traffic of <img src=x>'],
    [() => open('messages'), 'Latest messages'],
    [() => lookUp(page, evil), /^1 message/],
    [() => open(`trace?id=${id}`), 'Trace of'],
  ] as const) {
    await go();
    await see(page, text);
    await inspect(page);
    expect(await page.locator('main').textContent()).toContain('<img src=x>\\u202e');
    expect(await page.locator('main').textContent()).not.toContain('\u202e');
    expect(await page.locator('main img').count()).toBe(0);
  }
});
