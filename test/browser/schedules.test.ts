/** A real worker moves schedules on, while an operator looks at every view. */
import type { Page } from 'playwright-core';
import { afterAll, afterEach, beforeEach, expect, it } from 'vitest';
import { closeConnections } from '../../shared/lambda/runtime/connections.ts';
import { cli } from '../support/cli.ts';
import { startConsoleProcess } from '../support/console.ts';
import { inboxHandler, openBox, withTransaction } from '../support/engine/box.ts';
import { recountTraffic } from '../support/recount-traffic.ts';
import { button, inspect, inspectEveryLook, link, see, watchedBrowser } from './browser.ts';

const box = await openBox();
const running = await startConsoleProcess(['--url', box.url, '--by', 'ada']);
const browser = await watchedBrowser();
let runs: string[] = [];
beforeEach(async () => {
  runs = [];
  await box.reset();
});
afterEach(closeConnections);
afterAll(async () => {
  await running.stop();
  await box.close();
});

const CAUSE = 'hours must be above 0';
/** What no person should read. The last is the start of a schedule's `max_retries`. */
const INNER = /relaybox[.-]schedule|2,?147,?483/;

function every(hours: number) {
  if (hours <= 0) throw new Error(CAUSE);
  return { next: (after: Date) => new Date(after.getTime() + hours * 3_600_000) };
}

const digest = inboxHandler<{ hours: number }>(
  { messageType: 'digest.due', schedule: ({ hours }) => every(hours) },
  ({ jobKey }) => void runs.push(String(jobKey)),
);
const work = (handler = digest) => box.runUntilIdle({ handlers: [handler] });
const terminal = async (...words: string[]) => (await cli([...words, '--url', box.url])).stdout;
const pause = () => terminal('pause', '--type', 'digest.due', '--reason', 'a migration');

async function save(jobKey: string, hours: number): Promise<string> {
  const job = { messageType: 'digest.due', jobKey, payload: { hours }, correlationId: jobKey, repeat: true };
  const { id } = await withTransaction(({ inbox }) => inbox.add(job), { context: box.context() });
  await work();
  return id;
}

/** Opens a view, and waits for this text. */
async function open(view: string, text: string | RegExp): Promise<Page> {
  const page = await browser.newPage();
  await page.goto(`${running.url}#${view}`);
  await page.locator('main').getByText(text).filter({ visible: true }).first().waitFor();
  await page.locator('main:not(:has(.loading))').waitFor();
  const values = await page.locator('input').evaluateAll((all) => all.map((input) => input.value));
  expect([await page.locator('body').textContent(), ...values].join()).not.toMatch(INNER);
  return page;
}

const rowOf = (page: Page, text: string) => page.getByRole('row').filter({ hasText: text });
const cardOf = (page: Page, title: string | RegExp) =>
  page.locator('section').filter({ has: page.getByRole('heading', { name: title }) });
const lineOf = (text: string, part: string) => text.split('\n').find((line) => line.includes(part)) ?? '';

async function confirm(page: Page, name: string, result: string): Promise<void> {
  await page.getByRole('dialog').getByLabel('Reason').fill('INC-12');
  await button(page, name).click();
  await page.getByRole('status').getByText(result).waitFor();
}

/** The schedule of gym-7, beside that of gym-1, which always works. */
interface Expected {
  readonly id: string;
  readonly state: 'waiting' | 'broken' | 'ended';
  /** The runs of both keys. */
  readonly handled: number;
}

async function expectInConsole({ id, state, handled }: Expected): Promise<void> {
  const [planned, broken, ended] = [state === 'waiting', state === 'broken', state === 'ended'];
  const badge = { waiting: 'Waiting', broken: 'Broken', ended: 'Ended' }[state];
  const coming = planned ? 2 : 1;

  const overview = await open('overview', `${coming} scheduled, next in 6 h`);
  await see(overview, broken ? /"gym-7" has no next time: .*hours must/ : 'Everything is flowing');
  const lane = rowOf(overview, 'digest.due (schedule)');
  expect(await lane.textContent()).toMatch(broken ? /1 broken schedule/ : /Ready/);
  expect(await lane.textContent()).not.toMatch(/processed|Pause|retrying|Failed/);

  const list = await open('messages?box=inbox&messageType=digest.due', ended ? '1 schedule' : '2 schedules');
  const listed = await rowOf(list, 'gym-7').allTextContents();
  expect(listed).toEqual(ended ? [] : [expect.stringContaining(badge)]);
  expect(/next run in 6 h|due in/.test(listed.join())).toBe(planned);

  const page = await open(`message?id=${id}`, 'digest.due (schedule) for gym-7');
  const text = await page.locator('main').innerText();
  expect(await page.locator('.heading .badge').textContent()).toBe(badge);
  expect([text.includes('Next run'), text.includes(CAUSE)]).toEqual([planned, broken]);
  expect(text).not.toMatch(/Processed|Retry|Failed/);
  expect(await page.locator('.heading').getByRole('button').allTextContents()).toEqual(
    { waiting: ['Run now', 'End schedule'], broken: ['End schedule'], ended: ['Erase'] }[state],
  );
  const ownRuns = runs.filter((key) => key === 'gym-7').length;
  expect(await cardOf(page, 'Latest runs').getByText('Handled', { exact: true }).count()).toBe(ownRuns);
  await inspect(page);

  const trace = await open(`trace?id=${id}`, 'What happened');
  const way = cardOf(trace, 'What happened');
  expect(await rowOf(trace, id).locator('td .badge').textContent()).toBe(planned ? 'Next run in 6 h' : badge);
  expect(await way.getByText(/^Handled/).count()).toBe(ownRuns);
  expect(await trace.getByText(CAUSE).count()).toBe(Number(broken));

  const traffic = await open('traffic', 'in all');
  expect(await cardOf(traffic, 'Due in the next 24 hours').textContent()).toContain(
    `${coming} in all, with only the next run`,
  );
  expect(await rowOf(traffic, 'digest.due').locator('.spark > span').first().textContent()).toBe(
    `${handled}`,
  );
  expect(await traffic.locator('main').textContent()).not.toContain('(schedule)');

  const latest = await open('messages', 'Handled');
  expect(await rowOf(latest, 'digest.due').allTextContents()).toHaveLength(handled);
  await Promise.all(browser.pages().map((each) => each.close()));
}

async function expectInTerminal({ id, state, handled }: Expected): Promise<void> {
  const [planned, broken] = [state === 'waiting', state === 'broken'];
  const [status, list, trace, show, doctor] = [
    await terminal('status'),
    await terminal('list', '--type', 'digest.due'),
    await terminal('trace', 'gym-7'),
    await terminal('show', id),
    await terminal('doctor'),
  ];
  expect(status + list + trace + show).not.toMatch(INNER);
  expect(lineOf(status, '(schedule)')).toMatch(broken ? /1 broken .*key "gym-7"/ : /ready/);
  expect(lineOf(status, '(schedule)')).toContain(`${planned ? 2 : 1} scheduled, next at`);
  expect(status.match(/\d+ processed in 5 min/g)).toEqual([`${handled} processed in 5 min`]);

  const nextRun = /^next run +(\S+)/m.exec(show)?.[1];
  expect(nextRun !== undefined).toBe(planned);
  expect(show).toMatch(new RegExp(`^state +${state}:`, 'm'));
  const [, , , , listedState, , , due] = lineOf(list, id).split(/ +/);
  expect([listedState, due]).toEqual(state === 'ended' ? [undefined, undefined] : [state, nextRun ?? '–']);
  expect(lineOf(trace, id)).toContain(planned ? `next run at ${nextRun}` : state);

  for (const text of [status, list, trace, show, doctor]) expect(text.includes(CAUSE)).toBe(broken);
  for (const text of [trace, show]) expect(text.includes('--now')).toBe(planned);
  expect(doctor.includes('digest.due')).toBe(broken);
}

async function expectEverywhere(expected: Expected): Promise<void> {
  expect(runs).toHaveLength(expected.handled);
  await recountTraffic(box);
  await expectInConsole(expected);
  await expectInTerminal(expected);
}

it('shows in every view how a schedule breaks, is repaired, is run now and is ended', async () => {
  await save('gym-1', 6);
  const id = await save('gym-7', 6);
  await box.advance('6h');
  await work();
  await expectEverywhere({ id, state: 'waiting', handled: 2 });

  await save('gym-7', 0);
  await expectEverywhere({ id, state: 'broken', handled: 2 });

  await save('gym-7', 6);
  await expectEverywhere({ id, state: 'waiting', handled: 2 });

  let page = await open(`message?id=${id}`, 'Next run');
  await button(page, 'Run now').click();
  await confirm(page, 'Add a run', 'One run is due.');
  await work();
  await expectEverywhere({ id, state: 'waiting', handled: 3 });

  await pause();
  page = await open(`message?id=${id}`, 'Next run');
  await button(page, 'Run now').click();
  await page
    .getByRole('dialog')
    .getByText(/paused by .*a migration/)
    .waitFor();
  await confirm(page, 'Add a run', 'a migration');
  await button(page, 'End schedule').click();
  await page.getByRole('dialog').getByText('This ends 1 schedule. 1 run still waits').waitFor();
  await inspect(page);
  await confirm(page, 'End 1 schedule', 'Ended 1 schedule. 1 run still waits');
  await see(page, 'Its correlation id still matches 1 pending message in the inbox.');
  await terminal('resume', '--type', 'digest.due');
  await work();
  await expectEverywhere({ id, state: 'ended', handled: 4 });
});

it('leads from the overview, and from the empty list of Failed messages, to all broken schedules', async () => {
  for (const [key, hours] of Object.entries({ 'gym-1': 6, 'gym-7': 0, 'gym-8': 0 })) await save(key, hours);
  // Their next try has come, and no worker has taken it yet.
  await box.advance('2m');
  const page = await open('failed', '2 schedules are broken');
  await link(page, 'The overview has the cause.').click();
  await page.getByRole('link', { name: /^View schedules/ }).click();
  await page.getByRole('heading', { name: '2 schedules' }).waitFor();
  expect(await page.locator('td[data-label="Key"]').allTextContents()).toEqual(['gym-8', 'gym-7']);
  expect(await page.locator('body').textContent()).not.toMatch(INNER);
  await page
    .getByRole('link', { name: /^digest\.due \(schedule\)/ })
    .first()
    .click();
  await see(page, 'How to repair it');
  await inspectEveryLook(page);
});

it("discards only a type's runs, and says when a selection ends schedules", async () => {
  await save('gym-1', 6);
  await save('gym-7', 6);
  await pause();
  await box.advance('6h');
  await work();

  const tenant = await open('messages?box=inbox&correlationId=gym-7', '2 messages');
  await button(tenant, 'Discard all matching').click();
  await see(tenant, 'This ends 1 schedule. No run is left waiting.');

  const page = await open('messages?box=inbox&messageType=digest.due', '2 schedules');
  await inspectEveryLook(page);
  await button(page, 'Discard all matching').click();
  await confirm(page, 'Discard 2 messages', 'Discarded 2 messages.');
  await link(page, 'List only the schedules').click();
  await button(page, 'End all matching schedules').click();
  await confirm(page, 'End 2 schedules', 'Ended 2 schedules. No run is left waiting.');
});

it('shows no key for a fixed schedule, or for its runs', async () => {
  const fixed = inboxHandler({ messageType: 'digest.due', schedule: every(6) }, () => {});
  await work(fixed);
  await pause();
  await box.advance('6h');
  await work(fixed);

  const page = await open('messages?box=inbox&messageType=digest.due', '1 schedule');
  const follow = async (name: string | RegExp, text: string) => {
    await page.getByRole('link', { name }).first().click();
    await see(page, text);
    await (await open(new URL(page.url()).hash.slice(1), text)).close();
  };
  await follow(/^digest\.due \(schedule\)/, 'Latest runs');
  await button(page, 'End schedule').click();
  await see(page, 'A fixed schedule starts again');
  expect(await page.getByRole('dialog').textContent()).not.toContain('Only your application');
  await button(page, 'Cancel').click();
  await follow('Follow this message', 'on a fixed schedule');
  await follow(/^digest\.due Inbox/, 'Run for');
  await link(page, 'Open its schedule').waitFor();
  await follow('All pending', '1 schedule');
});

it('runs a schedule once, although the answer to Run now is lost', async () => {
  const page = await open(`message?id=${await save('gym-7', 6)}`, 'Next run');
  let changes = 0;
  await page.route('**/requests', async (route) => {
    const { now, dryRun } = route.request().postDataJSON();
    if (!now || dryRun || ++changes > 1) return route.continue();
    await route.fetch();
    await route.abort();
  });
  await button(page, 'Run now').click();
  await button(page, 'Add a run').click();
  await see(page, 'The answer was lost');
  await work();
  await confirm(page, 'Add a run', 'given a run since you saw it');
  await work();
  expect(runs).toEqual(['gym-7']);

  await cardOf(page, 'Latest runs').getByRole('listitem').getByRole('link').click();
  await link(page, 'Open its schedule').click();
  await see(page, 'digest.due (schedule) for gym-7');
});

it("says that a schedule's runs are paused, and lists it where no message matches", async () => {
  const id = await save('gym-7', 6);
  await pause();
  const overview = await open('overview', 'Runs are paused');
  expect(await rowOf(overview, '(schedule)').textContent()).not.toContain('Ready');
  await open(`message?id=${id}`, /digest.due is paused by .*a migration/);
  const list = await open('messages?box=inbox&messageType=digest.due&state=scheduled', 'schedules wait');
  expect(await list.locator('main h2').allTextContents()).toEqual(['1 schedule']);

  expect(await terminal('discard', id, '--reason', 'closed', '--yes')).toContain('1 schedule');
  const ended = await open('messages?box=inbox&messageType=digest.due&state=discarded', '1 schedule');
  expect(await ended.locator('main h2').allTextContents()).toEqual(['1 schedule']);
});
