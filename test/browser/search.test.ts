import { randomUUID } from 'node:crypto';
import { afterAll, beforeEach, expect, it } from 'vitest';
import { startConsoleProcess } from '../support/console.ts';
import { engine } from '../support/engine/engine.ts';
import { daysAgo } from '../support/engine/values.ts';
import { button, enter, link, lookUp, see, watchedBrowser } from './browser.ts';

const db = await engine.createDatabase();
const running = await startConsoleProcess(['--url', db.url]);
const browser = await watchedBrowser();
beforeEach(() => db.clear());
afterAll(async () => {
  await running.stop();
  await db.drop();
});

/** A page, with every address that it has used, and the commands that have carried the text. */
async function watching(text: string) {
  const page = await browser.newPage();
  const addresses: string[] = [];
  const commands: string[] = [];
  page.on('framenavigated', (frame) => addresses.push(frame.url()));
  page.on('request', (request) => {
    addresses.push(request.url());
    if (request.postData()?.includes(text)) commands.push(request.postDataJSON().command);
  });
  await page.goto(running.url.href);
  return { page, addresses, commands };
}

it('keeps a text out of the address, and traces it only on request', async () => {
  await db.insert('inbox', { state: 2, processed_at_utc: daysAgo(3), payload: '"jane@example.com"' });
  const { page, addresses, commands } = await watching('jane');
  await lookUp(page, 'jane@example.com');
  await enter(link(page, 'Trace this text'));
  await see(page, 'No message found');
  expect(commands.filter((command) => command !== 'find')).toEqual(['trace']);
  commands.length = 0;
  await page.goBack();
  await enter(link(page, 'Search the last 7 days'));
  await enter(page.locator('.pick a'));
  await button(page, 'Show payload').waitFor();
  await page.goBack();
  await see(page, /^1 message/);
  expect(new Set(commands)).toEqual(new Set(['find']));
  await see(page, 'Found in: payload');
  // A trace would not find it there.
  expect(await link(page, 'Trace this text').count()).toBe(0);
  expect([...addresses, await page.title()].join()).not.toContain('jane');
  await page.reload();
  await see(page, 'Latest messages');
});

it('traces a UUID, and searches for it if the trace finds nothing', async () => {
  const customer = randomUUID();
  const id = await db.insert('outbox', { payload: JSON.stringify({ customer }) });
  const { page, commands } = await watching(customer);
  await lookUp(page, ` ${id.toUpperCase()} `);
  await see(page, `Trace of ${id}`);
  await lookUp(page, customer);
  await page.getByRole('heading', { name: '1 message' }).waitFor();
  expect([...new Set(commands)]).toEqual(['trace', 'find']);
  expect(page.url()).not.toContain(customer);
});

it('finds a message by each line of its payload view, and by a short text', async () => {
  const payload = JSON.stringify({ orderId: 2004, name: '田中\u200b', tags: ['a', 7] });
  const id = await db.insert('inbox', { payload, message_type: 'wanted' });
  const { page, addresses } = await watching('2004');
  await page.goto(`${running.url}#message?id=${id}`);
  await button(page, 'Show payload').click();
  const lines = String(await page.locator('pre', { hasText: 'orderId' }).textContent()).split('\n');
  expect(lines).toHaveLength(8);
  for (const text of [...lines.slice(1, 6), '田']) {
    await lookUp(page, text);
    await see(page, `Messages that contain “${text.trim()}”`);
    await page.getByRole('link', { name: 'wanted' }).waitFor();
  }
  expect(decodeURIComponent(addresses.join())).not.toMatch(/orderId|田/);
});

it('goes on to a longer period without reading the first day again, and keeps its matches', async () => {
  for (const days of [0.5, 3, 20])
    await db.insert('inbox', { state: 2, processed_at_utc: daysAgo(days), payload: '"jane"' });
  const { page } = await watching('jane');
  await lookUp(page, 'jane');
  await see(page, /^1 message/);
  for (const [days, searched, matches] of [
    [7, 1, 2],
    [30, 7, 3],
  ] as const) {
    const asking = page.waitForRequest((request) => request.postData()?.includes('jane') === true);
    await link(page, `Search the last ${days} days`).click();
    const { since, until } = (await asking).postDataJSON();
    expect((Date.parse(until) - Date.parse(since)) / 86_400_000).toBeCloseTo(days - searched, 1);
    await see(page, `${matches} messages`);
  }
});

it('the live list asks nothing while it is stopped', async () => {
  const { page, commands } = await watching('find');
  await page.clock.install();
  await link(page, 'Messages').click();
  await see(page, 'No recent messages.');
  await button(page, 'Stop updating').click();
  await db.insert('inbox', { message_type: 'just.added' });
  commands.length = 0;
  await page.clock.runFor(60_000);
  expect(commands).toEqual([]);
  await button(page, 'Start updating').click();
  await see(page, 'just.added');
});
