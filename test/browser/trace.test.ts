import { afterAll, expect, it, onTestFinished } from 'vitest';
import { startConsoleProcess } from '../support/console.ts';
import { engine } from '../support/engine/engine.ts';
import { daysAgo } from '../support/engine/values.ts';
import { button, inspect, see, watchedBrowser } from './browser.ts';
import { stillPage } from './still-page.ts';

const db = await engine.createDatabase();
const running = await startConsoleProcess(['--url', db.url]);
const browser = await watchedBrowser();
afterAll(async () => {
  await running.stop();
  await db.drop();
});

it('follows an order from its correlation id to the Failed inbox row, and looks further back', async () => {
  const correlation_id = '<b>order</b> 7?&#';
  const at = (days: number) => ({
    correlation_id,
    created_at_utc: daysAgo(days),
    processed_at_utc: daysAgo(days),
  });
  const sent = await db.insert('outbox', { ...at(3), state: 2 });
  const copy = { source: 'shop', external_message_id: sent };
  await db.insert('inbox', { ...at(2), ...copy, state: 2, consumer: 'emails' });
  await db.insert('inbox', {
    ...at(2),
    ...copy,
    state: 3,
    consumer: 'billing',
    last_error: '<img src=x> 402',
  });
  await db.insert('outbox', { ...at(1), state: 2, message_type: 'email.sent' });
  await db.insert('outbox', { correlation_id, message_type: 'reminder', next_attempt_at_utc: daysAgo(-3) });

  const page = await browser.newPage();
  await page.goto(running.url.href);
  await page.getByRole('searchbox').fill(correlation_id);
  await page.keyboard.press('Enter');
  await page.getByRole('link', { name: 'Trace this text' }).click();
  await see(page, 'Held up');
  await see(page, '<img src=x> 402');
  expect(await page.locator('.way tbody tr').count()).toBe(5);
  expect(await page.locator('main :is(b, img)').count()).toBe(0);
  await page.getByRole('link', { name: 'Open the message' }).click();
  await button(page, 'Requeue').waitFor();
  await page.getByRole('link', { name: 'Follow this message' }).click();
  await see(page, 'You asked for this');
  await inspect(page);

  await page.setViewportSize({ width: 375, height: 812 });
  await page.goto(`${running.url}#trace?${new URLSearchParams({ id: correlation_id, rows: '1' })}`);
  await see(page, 'stopped early');
  await inspect(page);
  expect(await page.getByText(sent).count()).toBe(0);
  await page.getByRole('link', { name: 'Read more rows' }).click();
  await see(page, sent);
});

it.runIf(engine.name === 'postgres')(
  'recovers by itself once the database allows connections again',
  async () => {
    const id = await db.insert('outbox', {});
    const other = await engine.createDatabase();
    onTestFinished(() => other.drop());
    const name = new URL(db.url).pathname.slice(1);
    const sql = (postgres: string) => other.sql({ postgres, sqlserver: '' });
    await sql(`ALTER DATABASE "${name}" ALLOW_CONNECTIONS false`);
    await sql(`SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE datname = '${name}'`);
    const { page, pass } = await stillPage(browser, `${running.url}#trace?id=${id}`);
    await see(page, 'not currently accepting connections');
    await sql(`ALTER DATABASE "${name}" ALLOW_CONNECTIONS true`);
    await pass(10);
    expect(await page.getByRole('heading', { level: 1 }).textContent()).toBe(`Trace of ${id}`);
  },
);
