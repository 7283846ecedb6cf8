import type { Page } from 'playwright-core';
import { afterAll, expect, it } from 'vitest';
import { startConsoleProcess } from '../support/console.ts';
import { engine } from '../support/engine/engine.ts';
import { failedColumns } from '../support/engine/operations.ts';
import { button, hasFocus, link, watchedBrowser } from './browser.ts';
import { stillPage } from './still-page.ts';

const db = await engine.createDatabase();
await db.insertMany('outbox', Array(51).fill(failedColumns()));
const running = await startConsoleProcess(['--url', db.url]);
const browser = await watchedBrowser({ timezoneId: 'America/New_York' });
afterAll(async () => {
  await running.stop();
  await db.drop();
});

const open = (view: string) => stillPage(browser, `${running.url}#${view}`);
const field = (page: Page, name: string) => page.getByLabel(name, { exact: true });
const paramsOf = (page: Page) => Object.fromEntries(new URLSearchParams(page.url().split('?').at(-1)));
const minutesAgo = (minutes: number) => new Date(Date.now() - minutes * 60_000).toISOString();

/** In New York, 01:30 came twice in that night. This is the second. */
const repeated = { since: '2025-11-02T06:30:20.000Z', until: '2025-11-02T06:45:40.500Z' };

it('Apply keeps a period that was not touched, to the millisecond and in a repeated hour', async () => {
  const { page, settle } = await open(`failed?${new URLSearchParams(repeated)}`);
  await field(page, 'Reason contains').fill('refused');
  await button(page, 'Apply').click();
  await settle();
  expect(paramsOf(page)).toEqual({ ...repeated, error: 'refused' });
});

it.each([
  ['2025-11-02T01:50', '2025-11-02T06:50:00.000Z'],
  ['2025-11-01T12:00', '2025-11-01T16:00:00.000Z'],
  ['', undefined],
])('Apply changes only the end that became "%s"', async (typed, until) => {
  const { page, settle } = await open(`failed?${new URLSearchParams(repeated)}`);
  await field(page, 'To').fill(typed);
  await button(page, 'Apply').click();
  await settle();
  expect(paramsOf(page)).toEqual({ since: repeated.since, until });
});

it("Enter in the traffic's period keeps the focus and the untouched start", async () => {
  const since = minutesAgo(600).replace(/\d\d\.\d+Z/, '20.000Z');
  const { page, settle } = await open(`traffic?${new URLSearchParams({ since, until: minutesAgo(60) })}`);
  await field(page, 'To').fill('');
  await field(page, 'To').press('Enter');
  await settle();
  expect(paramsOf(page)).toEqual({ box: 'inbox', since });
  expect(await hasFocus(field(page, 'To'))).toBe(true);

  await field(page, 'From').fill(minutesAgo(2880).slice(0, 16));
  await field(page, 'From').press('Enter');
  await settle();
  expect(paramsOf(page)['since']).not.toBe(since);
  expect(await hasFocus(field(page, 'From'))).toBe(true);
});

it.each(['Message type', 'Reason contains', 'Partition or job key', 'Tenant', 'Correlation id'])(
  'Enter in "%s" keeps the focus, also from a later page, and Back resets the field',
  async (name) => {
    const { page, settle } = await open('messages?box=outbox&state=failed');
    await link(page, 'Next page').click();
    await settle();
    await field(page, name).fill('refused');
    await page.keyboard.press('Enter');
    await settle();
    expect(page.url()).toContain('=refused');
    expect(await hasFocus(field(page, name))).toBe(true);
    await page.goBack();
    await settle();
    expect(await field(page, name).inputValue()).toBe('');
  },
);

it('keeps what is being typed while the view grows old', async () => {
  const { page, pass } = await open('failed?error=queue');
  await field(page, 'Reason contains').fill('refu');
  await pass(600);
  expect(await field(page, 'Reason contains').inputValue()).toBe('refu');
});

it('shows a group that stays in force, and keeps the filters through Latest', async () => {
  const { page, settle } = await open('failed');
  const go = async (name: string) => {
    await link(page, name).click();
    await settle();
  };
  await go('the queue refused it');
  await go('Pending');
  expect(await page.getByRole('form', { name: 'Filters' }).textContent()).toContain('the queue refused it');
  await go('Show all reasons');
  expect(paramsOf(page)).toEqual({ box: 'outbox', order: 'newest', state: 'pending' });

  await field(page, 'Correlation id').fill('import-7');
  await button(page, 'Apply').click();
  await settle();
  await go('Latest');
  expect(await page.getByRole('alert').textContent()).toContain(
    'ignores these filters: correlation id import-7',
  );
  await go('Due');
  expect(await field(page, 'Correlation id').inputValue()).toBe('import-7');
});
