import { expect, it, onTestFinished } from 'vitest';
import { startConsoleProcess } from '../support/console.ts';
import { engine } from '../support/engine/engine.ts';
import { secondsFromNow } from '../support/engine/values.ts';
import { writeHistory } from '../support/history.ts';
import { button, inspect, inspectEveryLook, link, lookUp, see, watchedBrowser } from './browser.ts';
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

it('says that the latest traffic is not counted yet, and not that there was none', async () => {
  const { db, page, open } = await emptyConsole();
  await writeHistory(db.operations, { days: 0.1, lanes: [] });
  await db.insert('inbox', { state: 2, processed_at_utc: secondsFromNow(0) });
  await open('traffic?period=1h');
  expect(await page.locator('.card.empty').textContent()).toBe(
    'No traffic has been counted in this period so far.',
  );
  await see(page, /The time after \d+ \w+, \d\d:\d\d is not counted yet\./);
  const [since, until] = [120, 60].map((minutes) => new Date(Date.now() - minutes * 60_000).toISOString());
  await open(`traffic?since=${since}&until=${until}`);
  await see(page, 'No traffic was recorded in this period.');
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

const type = (messageType: string) => ({ box: 'inbox', consumer: '', messageType }) as const;

it('shows a type that has stopped as 0, beside the day before', async () => {
  const { db, page, open } = await emptyConsole();
  const stopped = { lane: type('stopped'), minute: (ago: number) => ({ processed: ago > 600 ? 5 : 0 }) };
  await writeHistory(db.operations, { days: 2, lanes: [...lanes, stopped] });
  await open('traffic?period=1h');
  const row = page.getByRole('row', { name: /^stopped 0 −100% 0/ });
  await row.locator('.dotted').waitFor({ state: 'attached' });
  await link(page, 'stopped').click();
  await see(page, '0 in all, −100% vs. the day before');
  expect(await page.getByRole('slider', { name: 'Handled per' }).locator('.dotted').count()).toBe(1);
  expect(await page.getByText('Not measured').count()).toBe(0);
  await see(page, 'The metric Retried counts those.');
  await inspectEveryLook(page);
});

it.for([
  [{ processed: 0, failed: 4 }, 0.1, 'Failed'],
  [{ processed: 2, failed: 2 }, 0.75, 'Failed'],
  [{ processed: 2, failed: 2 }, 0.25, 'Processed'],
] as const)(
  'a click on a bar of %j at the height %d lists the %s messages',
  async ([minute, height, state]) => {
    const { db, page, open } = await emptyConsole();
    await writeHistory(db.operations, { days: 0.1, lanes: [{ lane: type('pay'), minute: () => minute }] });
    await open('traffic?period=1h');
    const chart = page.getByRole('slider', { name: 'Handled per' });
    const box = (await chart.boundingBox()) ?? expect.fail('The chart is hidden');
    await chart.click({ position: { x: box.width / 2, y: box.height * (1 - height) } });
    await see(page, `${state} in the inbox`);
    await see(page, 'No messages match. Traffic also counts');
  },
);

it('leads from an empty list of Failed messages to the one that was requeued', async () => {
  const { db, page, open } = await emptyConsole();
  await db.insert('inbox', { message_type: 'cured', state: 2, processed_at_utc: secondsFromNow(0) });
  const [since, until] = [3, 2].map((hours) => new Date(Date.now() - hours * 3_600_000).toISOString());
  await open(`messages?box=inbox&state=failed&since=${since}&until=${until}`);
  await see(page, 'requeued or discarded');
  await inspectEveryLook(page);
  await link(page.locator('.empty'), 'Processed').click();
  await page.getByRole('link', { name: 'cured' }).waitFor();
});

it('answers how many were handled yesterday, and sends no empty period', async () => {
  const { db, page, open } = await emptyConsole();
  await writeHistory(db.operations, {
    days: 3,
    lanes: [{ lane: type('pay'), minute: () => ({ processed: 1 }) }],
  });
  // The browser's zone is 5.5 hours ahead of UTC.
  const midnight = (daysAgo: number) =>
    `${new Date(Date.now() + (5.5 - 24 * daysAgo) * 3_600_000).toISOString().slice(0, 10)}T00:00`;
  const [yesterday, today] = [midnight(1), midnight(0)];
  await open('traffic');
  await page.getByLabel('From', { exact: true }).fill(yesterday);
  await page.getByLabel('To', { exact: true }).fill(yesterday);
  await button(page, 'Apply').click();
  expect(page.url()).not.toContain('since');
  await page.getByLabel('To', { exact: true }).fill(today);
  await button(page, 'Apply').click();
  await see(page, /00:00 to .*00:00\./);
  await see(page, '1,440 in all');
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
