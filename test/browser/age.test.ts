import type { Page } from 'playwright-core';
import { afterAll, expect, it } from 'vitest';
import { TREND_SECONDS } from '../../shared/operations/wording/time-to-clear.ts';
import { startConsoleProcess } from '../support/console.ts';
import { engine } from '../support/engine/engine.ts';
import { failedColumns } from '../support/engine/operations.ts';
import { daysAgo } from '../support/engine/values.ts';
import { writeHistory } from '../support/history.ts';
import { button, inspectEveryLook, link, lookUp, see, watchedBrowser } from './browser.ts';
import { stillPage } from './still-page.ts';
import { lanes } from './week.ts';

const db = await engine.createDatabase();
const id = await db.insert('outbox', failedColumns({ payload: '"jane"' }));
// A lane that is behind makes the overview ask for forecasts.
await db.insert('outbox', { created_at_utc: daysAgo(1) });
await writeHistory(db.operations, { days: 0.1, lanes });
const running = await startConsoleProcess(['--url', db.url]);
const browser = await watchedBrowser();
afterAll(async () => {
  await running.stop();
  await db.drop();
});

const open = (view: string) => stillPage(browser, `${running.url}#${view}`);
const ageOf = async (page: Page) =>
  /This view is (.+?) old/.exec(String(await page.textContent('body')))?.[1];
const everything = () => true;
const polled = ['overview', 'traffic', 'messages'];
const loadedOnce = [
  'failed',
  'messages?state=failed',
  `message?id=${id}`,
  `trace?id=${id}`,
  'check?id=vacuum',
];

it.each([...polled, ...loadedOnce].map((view) => [view.replace(id, '…'), view]))(
  '%s says how old it is after 90 seconds without an answer, until Refresh gets one',
  async (_, view) => {
    const { page, pass, hold, heal, settle } = await open(view);
    hold(everything);
    await pass(89);
    expect(await ageOf(page)).toBeUndefined();
    await pass(1);
    expect(await ageOf(page)).toBe('90 s');
    await pass(1410);
    expect(await ageOf(page)).toBe('25 min');
    heal();
    await button(page, 'Refresh').click();
    await settle();
    expect(await ageOf(page)).toBeUndefined();
  },
);

it.each(polled)('%s does not age while its polls are answered', async (view) => {
  const { page, pass } = await open(view);
  for (let step = 0; step < 4; step++) {
    await pass(60);
    expect(await ageOf(page)).toBeUndefined();
  }
});

const parts: Record<string, (request: { command: string; since?: unknown }) => boolean> = {
  figures: ({ command }) => command === 'status',
  findings: ({ command }) => command === 'doctor',
  charts: ({ command, since }) => command === 'traffic' && since === undefined,
  forecasts: ({ since }) => since === TREND_SECONDS,
};

for (const [part, matches] of Object.entries(parts)) {
  it.each(['hold', 'fail'] as const)(`the overview is as old as its ${part} (%s)`, async (trouble) => {
    const still = await open('overview');
    still[trouble](matches);
    for (let step = 0; step < 3; step++) await still.pass(60);
    expect(await ageOf(still.page)).toBe('3 min');
    expect(await still.page.textContent('main')).not.toMatch(/updates automatically|your attention/);
  });
}

it('counts from the request, if an answer was long on its way', async () => {
  const { page, pass, hold } = await open('messages');
  const held = hold(everything);
  await pass(60);
  await pass(600);
  await held[0]?.answer();
  expect(await ageOf(page)).toBe('10 min');
});

it('says how long a first answer has been missing, and forgets the view that was left', async () => {
  const { page, pass, hold, settle } = await open('failed');
  await pass(600);
  hold(({ command }) => command === 'find');
  await link(page, 'Messages').click();
  await settle();
  expect(await ageOf(page)).toBeUndefined();
  await pass(120);
  expect(await ageOf(page)).toBe('2 min');
  expect(await page.getByText('Live', { exact: true }).count()).toBe(0);
});

it('stays old if Refresh fails and the figures remain', async () => {
  const { page, pass, fail, settle } = await open('overview');
  fail(everything);
  await pass(600);
  await button(page, 'Refresh').click();
  await settle();
  expect(await ageOf(page)).toBe('10 min');
});

it("does not take a dialog's answers, or a payload's, for its own", async () => {
  const { page, pass, settle } = await open(`message?id=${id}`);
  await pass(600);
  await button(page, 'Show payload').click();
  await button(page, 'Edit and requeue').click();
  await settle();
  await button(page, 'Requeue 1 message').waitFor();
  await pass(60);
  expect(await ageOf(page)).toBe('11 min');
});

it('says its age as soon as a hidden tab or a sleeping laptop is back, before any timer fires', async () => {
  const { page, hold, settle } = await open('overview');
  hold(everything);
  await page.evaluate('passWithoutTimers(8 * 3_600_000)');
  await page.evaluate("document.dispatchEvent(new Event('visibilitychange', { bubbles: true }))");
  await settle();
  expect(await ageOf(page)).toBe('8 h');
});

it('a stopped list ages', async () => {
  const { page, pass } = await open('messages');
  await button(page, 'Stop updating').click();
  await pass(120);
  expect(await ageOf(page)).toBe('2 min');
});

it('a search keeps its age through Back, and through a longer period', async () => {
  const { page, pass, settle } = await open('failed');
  await lookUp(page, 'jane');
  await page.locator('.pick a').click();
  await settle();
  await pass(600);
  await page.goBack();
  await link(page, 'Search the last 7 days').click();
  await link(page, 'Search the last 30 days').waitFor();
  expect(await ageOf(page)).toBe('10 min');
});

it('says when it counted the messages that will be due', async () => {
  const { page } = await open('traffic');
  const card = page.locator('.card', { hasText: 'Due in the next 24 hours' });
  expect(await card.textContent()).toMatch(/Counted on .*\d\d:\d\d/);
});

it('keeps relative times true, moves nothing, and stays in sight on a long page', async () => {
  const { page, pass } = await open('failed');
  const place = () => button(page, 'Discard this group').boundingBox();
  const before = await place();
  await pass(3 * 86_400);
  await see(page, 'last 3 d ago');
  expect(await place()).toEqual(before);
  await inspectEveryLook(page);
  await page.setViewportSize({ width: 375, height: 300 });
  await page.evaluate('scrollTo(0, 1000)');
  expect(await page.getByText('This view is').boundingBox()).toMatchObject({ y: 0 });
});
