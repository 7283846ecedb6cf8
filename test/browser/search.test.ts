import { randomUUID } from 'node:crypto';
import { afterAll, beforeEach, expect, it } from 'vitest';
import { startConsoleProcess } from '../support/console.ts';
import { engine } from '../support/engine/engine.ts';
import { failedColumns } from '../support/engine/operations.ts';
import { daysAgo } from '../support/engine/values.ts';
import { addJobBehindAnother, addKeyedJob } from '../support/engine/waiting-jobs.ts';
import { button, enter, inspectEveryLook, link, lookUp, see, watchedBrowser } from './browser.ts';
import { stillPage } from './still-page.ts';

const db = await engine.createDatabase();
const running = await startConsoleProcess(['--url', db.url]);
const browser = await watchedBrowser();
beforeEach(async () => {
  await db.clear();
  await db.insert('inboxLanes', { message_type: 'remind', last_claim_at_utc: daysAgo(0) });
});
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

const isSearch = ({ command }: { command: string }) => command === 'find';

/** An order that has failed, and a reminder that has the order's number as its job key. */
async function failedOrder(number: string): Promise<void> {
  await db.insert(
    'outbox',
    failedColumns({ message_type: 'order.paid', payload: JSON.stringify({ number }) }),
  );
  await addKeyedJob(db, number);
}

it("shows the failed order whose UUID is also a reminder's job key", async () => {
  const number = randomUUID();
  await failedOrder(number);
  const { page, settle, hold, heal } = await stillPage(browser, running.url.href);
  const searches = hold(isSearch);
  await lookUp(page, number);
  await see(page, `Trace of ${number}`);
  await settle();
  expect(await page.textContent('main')).not.toContain('Nothing is held up');
  heal();
  await searches[0]?.answer();
  expect(await page.locator('.mixed tbody tr').allTextContents()).toEqual([
    expect.stringMatching(/^order\.paid.*Failed.*the queue refused it/),
  ]);
  expect(await page.locator('.heading .muted').first().textContent()).toMatch(
    /^1 message\. The text is also in 1 other message/,
  );
  await inspectEveryLook(page);
});

it('shows that order in the trace of any other text too', async () => {
  await failedOrder('order-4711');
  const { page } = await stillPage(browser, `${running.url}#trace?id=order-4711`);
  expect(await page.locator('.mixed').textContent()).toContain('the queue refused it');
  expect(await page.textContent('main')).not.toContain('Nothing is held up');
});

it('says that nothing is held up once the search has found no other message', async () => {
  await addKeyedJob(db, 'order-4711');
  const { page } = await stillPage(browser, `${running.url}#trace?id=order-4711`);
  expect(await page.textContent('main')).toContain('1 message. Nothing is held up.');
});

it("shows the failed payment whose order's UUID is also a job's own id", async () => {
  const id = randomUUID();
  await db.insert('inbox', { external_message_id: id, state: 2, processed_at_utc: daysAgo(0) });
  await db.insert('outbox', failedColumns({ payload: JSON.stringify({ id }) }));
  const { page } = await watching(id);
  await lookUp(page, id);
  await see(page, 'the queue refused it');
  expect(await page.textContent('main')).not.toContain('Nothing is held up');
});

it("searches a long history for a followed message's id only on request", async () => {
  const id = await db.insert('inbox', { state: 2, processed_at_utc: daysAgo(0) });
  const page = await browser.newPage();
  let searches = 0;
  await page.route('**/requests', async (route) => {
    if (!isSearch(route.request().postDataJSON()) || ++searches > 1) return route.continue();
    const response = await route.fetch({ headers: await route.request().allHeaders() });
    await route.fulfill({ response, json: { ...(await response.json()), next: 'more' } });
  });
  await page.goto(`${running.url}#trace?id=${id}`);
  await see(page, 'Nothing is held up');
  await button(page, 'Search further').waitFor();
  expect(searches).toBe(1);
});

it('goes on with a search by itself after an outage', async () => {
  await db.insert('inbox', { payload: '"jane"' });
  const { page, pass, settle, fail, heal } = await stillPage(browser, running.url.href);
  fail(isSearch);
  await lookUp(page, 'jane');
  await see(page, 'The database is away.');
  await settle();
  await pass(10);
  heal();
  await pass(10);
  expect(await page.locator('main h2').allTextContents()).toEqual(['1 message']);
  expect(await page.getByRole('alert').count()).toBe(0);
});

it.each(['search', 'trace'])(
  'says that a reload has ended a %s, and has stored its text nowhere',
  async (view) => {
    const { page, settle } = await stillPage(browser, running.url.href);
    await lookUp(page, 'jane');
    await link(page, 'Trace this text').waitFor();
    if (view === 'trace') await link(page, 'Trace this text').click();
    await settle();
    const stored = await page.evaluate(
      'JSON.stringify([localStorage, sessionStorage, history.state, location])',
    );
    expect(stored).not.toContain('jane');
    await page.reload();
    await page.getByRole('main').waitFor();
    await settle();
    expect(await page.getByRole('alert').allTextContents()).toEqual([
      expect.stringContaining('Your search has ended'),
    ]);
  },
);

it("shows a job's key in the matches, and its due time behind the key's earlier job", async () => {
  await addJobBehindAnother(db, 'cart-7', 'is Failed');
  const { page, settle } = await stillPage(browser, running.url.href);
  const job = /Parked.*cart-7.*Scheduled, behind an earlier job of its key · due in 24 h/;
  await lookUp(page, 'cart-7');
  await see(page, '2 messages');
  expect(await page.locator('[data-label="Key"]').allTextContents()).toEqual(['cart-7', 'cart-7']);
  expect(await page.locator('tbody tr', { hasText: 'Parked' }).textContent()).toMatch(job);
  await inspectEveryLook(page);
  await page.goto(`${running.url}#messages?box=inbox&state=scheduled`);
  await settle();
  expect(await page.locator('tbody tr').allTextContents()).toEqual([expect.stringMatching(job)]);
  await page.locator('.pick a').click();
  await see(page, 'Why it waits');
  await link(page, 'Follow this message').click();
  await see(page, 'Scheduled, behind an earlier job of its key · due in 24 h');
});

it("goes on looking for an order's number in the trace of a match", async () => {
  await db.insert('outbox', { payload: '{"order":"A-4711"}' });
  await db.insert('inbox', failedColumns({ payload: '{"order":"A-4711"}' }));
  const { page, addresses } = await watching('A-4711');
  await lookUp(page, 'A-4711');
  await see(page, '2 messages');
  await link(page, 'Follow').first().click();
  await see(page, '“A-4711” is also in 1 other message');
  expect(addresses.join()).not.toContain('A-4711');
});
