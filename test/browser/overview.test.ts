/** The overview's headline, findings and counts must tell one story. */
import type { Page } from 'playwright-core';
import { afterAll, beforeEach, describe, expect, it } from 'vitest';
import { startConsoleProcess } from '../support/console.ts';
import { engine } from '../support/engine/engine.ts';
import { operatingOn } from '../support/engine/operations.ts';
import { secondsFromNow } from '../support/engine/values.ts';
import { addJobBehindAnother } from '../support/engine/waiting-jobs.ts';
import { claimRequest, inboxRow } from '../support/inbox-rows.ts';
import { button, inspectEveryLook, link, watchedBrowser } from './browser.ts';
import { type StillPage, stillPage } from './still-page.ts';

const db = await engine.createDatabase();
const { ask } = operatingOn(db);
const running = await startConsoleProcess(['--url', db.url]);
const browser = await watchedBrowser();
beforeEach(async () => {
  await db.clear();
  await db.recordCycle('outbox-relay');
  await addHandler('pay');
});
afterAll(async () => {
  await running.stop();
  await db.drop();
});

const open = () => stillPage(browser, running.url.href);
const addHandler = (message_type: string) =>
  db.insert('inboxLanes', { message_type, last_claim_at_utc: secondsFromNow(0) });
const add = (count: number, columns: object) =>
  db.insertMany('inbox', Array(count).fill({ message_type: 'pay', ...columns }));
const retrying = { retry_count: 1, last_error: 'No route', next_attempt_at_utc: secondsFromNow(86_400) };
const failed = { state: 3, last_error: 'No card', processed_at_utc: secondsFromNow(0) };
/** It stays recent, however slow the machine is. */
const succeeded = { state: 2, processed_at_utc: secondsFromNow(3_600) };
const isDoctor = ({ command }: { command: string }) => command === 'doctor';

const headline = (page: Page) => page.getByRole('heading', { level: 1 }).textContent();
const findings = (page: Page) => page.locator('.findings .strong').allTextContents();
const tile = (page: Page, name: string) =>
  page.locator('.tiles > div', { has: page.getByText(name, { exact: true }) }).locator('dd');

async function shown(page: Page) {
  return {
    headline: await headline(page),
    findings: await findings(page),
    tiles: [
      await tile(page, 'Retrying').first().textContent(),
      await tile(page, 'Failed').first().textContent(),
    ],
    state: await page.locator('.lanes .badge').allTextContents(),
    failed: await page.locator('.lanes [data-label="Failed"]').textContent(),
  };
}

const refreshes: Record<string, (still: StillPage) => Promise<void>> = {
  'a poll': ({ pass }) => pass(10),
  async Refresh({ page, settle }) {
    await button(page, 'Refresh').click();
    await settle();
  },
};

describe.each(Object.entries(refreshes))('after %s', (_, refresh) => {
  it('the headline, the findings and the counts agree, while failures grow and a pause changes hands', async () => {
    const still = await open();
    // The slower checks get no further answer, so none of what follows can come from them.
    still.hold(isDoctor);
    const next = async () => {
      await refresh(still);
      return await shown(still.page);
    };
    const retries = (count: number) =>
      `${count} messages in pay are being retried for the same reason: No route`;
    const failures = (count: number) => `pay has ${count} Failed messages for the same reason: No card`;
    const pause = (by: string, reason: string) =>
      ask({ command: 'pause', messageType: 'pay', by, reason, takeOver: true });

    await add(1, succeeded);
    expect(await next()).toEqual({
      headline: 'Everything is flowing',
      findings: [],
      tiles: ['0', '0'],
      state: ['Ready'],
      failed: '0',
    });
    await add(9, retrying);
    expect(await next()).toEqual({
      headline: '9 messages are being retried',
      findings: [],
      tiles: ['9', '0'],
      state: ['9 retrying'],
      failed: '0',
    });
    await add(40, retrying);
    expect(await next()).toEqual({
      headline: '1 thing to look at',
      findings: [retries(49)],
      tiles: ['49', '0'],
      state: ['49 retrying'],
      failed: '0',
    });
    for (const [more, count] of [
      [4, 4],
      [20, 24],
    ] as const) {
      await add(more, failed);
      expect(await next()).toEqual({
        headline: '2 things to look at',
        findings: [retries(49), failures(count)],
        tiles: ['49', `${count}`],
        state: ['49 retrying', 'Failed messages'],
        failed: `${count}`,
      });
    }
    for (const [by, reason] of [
      ['alice', 'INC-1'],
      ['bob', 'INC-2'],
    ] as const) {
      await pause(by, reason);
      expect(await next()).toEqual({
        headline: '3 things to look at',
        findings: [retries(49), failures(24), `pay was paused by ${by}: ${reason}`],
        tiles: ['49', '24'],
        state: ['Paused', '49 retrying', 'Failed messages'],
        failed: '24',
      });
    }
    await ask({ command: 'resume', messageType: 'pay', by: 'bob' });
    await db.clear('inbox');
    expect(await next()).toMatchObject({ headline: 'Everything is flowing', findings: [], state: ['Ready'] });
  });
});

it("drops a lane's finding at the next poll, although the slower checks have seen it", async () => {
  await add(4, failed);
  const { page, pass, hold } = await open();
  expect(await findings(page)).toHaveLength(1);
  const slowChecks = hold(isDoctor);
  await db.clear('inbox');
  await pass(10);
  expect([await headline(page), await findings(page), slowChecks]).toEqual(['Everything is flowing', [], []]);
});

it.each(['hold', 'fail'] as const)(
  'does not say that everything is flowing without the slower checks (%s), but counts what it lists',
  async (trouble) => {
    const still = await stillPage(browser, `${running.url}#failed`);
    still[trouble](isDoctor);
    await link(still.page, 'Overview').click();
    await still.settle();
    expect(await headline(still.page)).toBe('Overview');
    await add(4, failed);
    await still.pass(10);
    expect([await headline(still.page), (await findings(still.page)).length]).toEqual([
      '1 thing to look at',
      1,
    ]);
  },
);

it('stops saying that everything is flowing once the slower checks fail', async () => {
  const { page, pass, fail } = await open();
  expect(await headline(page)).toBe('Everything is flowing');
  fail(isDoctor);
  await pass(60);
  expect(await headline(page)).toBe('Overview');
});

it('counts each row of the list in the headline, also checks that could not run', async () => {
  await add(4, failed);
  const { page, pass } = await open();
  const unknown = { severity: 'unknown', what: 'This check could not run.', todo: 'Try again.' };
  const slow = [
    { check: 'table-lock', severity: 'problem', what: 'A table is locked.', todo: 'End it.' },
    { check: 'vacuum', ...unknown },
    { check: 'worker', ...unknown },
  ];
  await page.route('**/requests', (route) =>
    isDoctor(route.request().postDataJSON())
      ? route.fulfill({ json: { command: 'doctor', worst: 'problem', findings: slow } })
      : route.fallback(),
  );
  await pass(60);
  expect(await page.locator('.findings .badge').allTextContents()).toEqual(['Problem', 'Warning', 'Unknown']);
  expect(await headline(page)).toBe(
    '1 problem needs your attention, besides 1 warning and 1 check that could not run',
  );
});

it("does not call a type ready that is parked behind another type's message", async () => {
  await addHandler('order.placed');
  await db.inbox.ingest([
    inboxRow({ partitionKey: 'k' }),
    inboxRow({ partitionKey: 'k', messageType: 'pay' }),
  ]);
  await add(1, { next_attempt_at_utc: secondsFromNow(86_400) });
  const [message] = (await db.inbox.claim(claimRequest())).messages;
  await db.inbox.markFailed([{ message, reason: 'No stock', retryInSeconds: undefined }], {
    onFailedKey: 'block',
  });
  const { page } = await open();
  expect(await page.locator('.lanes .badge').allTextContents()).toEqual([
    '1 blocked key',
    'Held up by another type',
  ]);
  expect(await headline(page)).toBe('1 problem needs your attention');
  await inspectEveryLook(page);
});

it('counts a job behind its earlier one as scheduled, in the tile that holds it', async () => {
  await addJobBehindAnother(db, 'cart-7', 'runs');
  const { page } = await open();
  expect(await tile(page, 'Waiting').allTextContents()).toEqual(['0', 'for a delay or a retry']);
  expect(await tile(page, 'Parked').allTextContents()).toEqual(['1', '1 of them scheduled']);
  expect(await page.getByRole('row', { name: /^remind/ }).textContent()).toContain(
    '1 scheduled, next in 24 h',
  );
});

it("words its findings without the terminal's commands, and in local time", async () => {
  await add(10, retrying);
  await add(1, { ...failed, final_attempt: 6 });
  await add(1, { ...failed, partition_key: 'k', blocks_key: true });
  await db.update('inboxLanes', { throttled_until_utc: '2099-03-01T02:00:00Z', throttled_reason: 'quota' });
  const { page } = await open();
  const text = await page.locator('.findings').textContent();
  expect(text).toMatch(/Pause the lane.*onFailed did not complete/);
  expect(text).not.toMatch(/--[a-z]|relaybox /);
  expect(text).toContain('pay is throttled until 1 Mar 2099, 07:30:00: quota');
});
