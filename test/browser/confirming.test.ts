/** A person takes a minute to confirm, and the tables change meanwhile. */
import { randomUUID } from 'node:crypto';
import type { Page } from 'playwright-core';
import { afterAll, beforeEach, expect, it } from 'vitest';
import { startConsoleProcess } from '../support/console.ts';
import { engine } from '../support/engine/engine.ts';
import { failedColumns, operatingOn } from '../support/engine/operations.ts';
import { daysAgo } from '../support/engine/values.ts';
import { claimRequest, limits } from '../support/inbox-rows.ts';
import { button, inspect, see, watchedBrowser } from './browser.ts';

const db = await engine.createDatabase();
const { ask } = operatingOn(db);
const running = await startConsoleProcess(['--url', db.url, '--by', 'bob']);
const browser = await watchedBrowser();
beforeEach(() => db.clear());
afterAll(async () => {
  await running.stop();
  await db.drop();
});

const [PENDING, FAILED, DISCARDED] = [0, 3, 4];
const failed = failedColumns();
const FAILED_PAYMENTS = 'messages?box=inbox&messageType=pay&state=failed';

/** Returns the ids in the order of a change's pages. */
async function add(count: number, columns: object, box: 'inbox' | 'outbox' = 'inbox'): Promise<string[]> {
  const ids = Array.from({ length: count }, () => randomUUID()).sort();
  await db.insertMany(
    box,
    ids.map((id) => ({ id, message_type: 'pay', ...columns })),
  );
  return ids;
}

async function idsIn(state: number): Promise<string[]> {
  return (await db.rows('inbox', { state }, { columns: ['id'] })).map(({ id }) => String(id)).sort();
}

async function open(view: string): Promise<Page> {
  const page = await browser.newPage();
  await page.goto(`${running.url}#${view}`);
  return page;
}

/** Runs `work` after the nth dry run or change of a discard, before the page gets its answer. */
async function after(page: Page, nth: number, kind: 'dry run' | 'change', work: () => Promise<unknown>) {
  const seen = { requests: 0 };
  await page.route('**/requests', async (route) => {
    const { command, dryRun } = route.request().postDataJSON();
    const response = await route.fetch();
    if (command === 'discard' && kind === (dryRun ? 'dry run' : 'change') && ++seen.requests === nth)
      await work();
    await route.fulfill({ response });
  });
  return seen;
}

async function askToDiscard(page: Page, count: string): Promise<() => Promise<void>> {
  await button(page, 'Discard all matching').click();
  const yes = button(page, `Discard ${count} messages`);
  await yes.waitFor();
  await page.getByRole('dialog').getByLabel('Reason').fill('test orders');
  return () => yes.click();
}

it('discards only what its dialog counted, whatever fails at the question or between two pages', async () => {
  const counted = await add(2300, failed);
  const page = await open(FAILED_PAYMENTS);
  await after(page, 1, 'change', () => add(300, failed));
  const yes = await askToDiscard(page, '2,300');
  await add(300, failed);
  await yes();
  await see(page, 'Discarded 2,300 messages.');
  expect(await idsIn(DISCARDED)).toEqual(counted);
});

it('leaves and reports what a colleague requeues, at the question and between two pages', async () => {
  const counted = await add(2300, failed);
  const [early, late] = [counted[0], counted.at(-1)];
  const page = await open(FAILED_PAYMENTS);
  await after(page, 1, 'change', () => ask({ command: 'requeue', ids: [late] }));
  const yes = await askToDiscard(page, '2,300');
  await ask({ command: 'requeue', ids: [early] });
  await yes();
  await see(page, 'Discarded 2,298 messages. 2 left unchanged: The message is no longer Failed.');
  expect(await idsIn(PENDING)).toEqual([early, late]);
});

it('spares a message that has failed again since the list showed it, or since the count', async () => {
  const [early, late, ...junk] = await add(4, { ...failed, processed_at_utc: daysAgo(1) });
  const page = await open(FAILED_PAYMENTS);
  await button(page, 'Discard all matching').waitFor();
  await db.update('inbox', failed, { id: early });
  const yes = await askToDiscard(page, '3');
  await db.update('inbox', failed, { id: late });
  await yes();
  await see(page, 'Discarded 2 messages. 2 left unchanged: The message has failed since you saw it');
  expect(await idsIn(DISCARDED)).toEqual(junk);
});

it.each(['Discard', 'Requeue'])(
  'offers no %s of a message that has failed again behind its page',
  async (verb) => {
    const [id] = await add(1, { ...failed, processed_at_utc: daysAgo(1) });
    const page = await open(`message?id=${id}`);
    await button(page, verb).waitFor();
    await db.update('inbox', failed);
    await button(page, verb).click();
    await see(page, 'has failed since you saw it');
    expect(await button(page, `${verb} 1 message`).count()).toBe(0);
  },
);

it.each([
  ['its page', (id: string) => `message?id=${id}`, 'Discard'],
  ['a list', () => 'messages?box=inbox&messageType=pay&state=due', 'Discard all matching'],
])(
  'spares a message that %s has shown as due, and that is due again after a repair',
  async (_, view, name) => {
    const [id = ''] = await add(1, {});
    const page = await open(view(id));
    await button(page, name).click();
    await page.getByRole('dialog').getByLabel('Reason').fill('junk');
    await button(page, 'Discard 1 message').waitFor();
    await db.update('inbox', failed);
    await ask({ command: 'requeue', ids: [id] });
    await button(page, 'Discard 1 message').click();
    await see(
      page,
      'Discarded 0 messages. 1 left unchanged: The message has been repaired since you saw it.',
    );
    expect(await idsIn(PENDING)).toEqual([id]);
  },
);

it('offers no replay of a message that has been replayed behind its page', async () => {
  const [id] = await add(1, { state: 2, processed_at_utc: daysAgo(2) });
  const page = await open(`message?id=${id}`);
  await button(page, 'Replay').waitFor();
  await db.update('inbox', { replays: 1, processed_at_utc: daysAgo(1) });
  await button(page, 'Replay').click();
  await see(page, 'It may have been replayed already.');
  expect(await button(page, 'Replay this message').count()).toBe(0);
});

it("asks for a reason that is only spaces, and shows a discard's reason apart from the error", async () => {
  const [id] = await add(1, failed);
  const page = await open(`message?id=${id}`);
  await button(page, 'Discard').click();
  const reason = page.getByRole('dialog').getByLabel('Reason');
  await reason.pressSequentially('  ');
  await button(page, 'Discard 1 message').click();
  await page.locator('[name="reason"]:invalid:focus').waitFor();
  await reason.fill('test order');
  await button(page, 'Discard 1 message').click();
  const textOf = (title: string) => page.locator('.card', { hasText: title }).locator('pre').textContent();
  expect(await textOf('Why it was discarded')).toBe('Discarded by bob: test order');
  expect(await textOf('What went wrong')).toBe('the queue refused it');
  await inspect(page);
});

it('discards all matching messages of a correlation id, whatever their types', async () => {
  const leaving = [
    ...(await add(1, { correlation_id: 'gym-7' })),
    ...(await add(1, { correlation_id: 'gym-7', message_type: 'remind' })),
  ];
  await add(1, { correlation_id: 'gym-8' });
  const page = await open('messages?box=inbox&correlationId=gym-7&state=pending');
  await (await askToDiscard(page, '2'))();
  await see(page, 'Discarded 2 messages.');
  expect(await idsIn(DISCARDED)).toEqual(leaving.sort());
});

it('promises a start after a requeue only if the type has a handler', async () => {
  for (const sentence of ['No handler seems to serve the type "pay"', 'usually within a minute']) {
    await add(2, failed);
    const page = await open(FAILED_PAYMENTS);
    await button(page, 'Requeue all matching').click();
    await button(page, 'Requeue 2 messages').click();
    await see(page, 'Requeued 2 messages.');
    expect((await page.getByRole('status').textContent())?.split('. ')).toEqual([
      'Requeued 2 messages',
      expect.stringContaining(sentence),
    ]);
    await db.instance().inbox.claim(claimRequest({ messageType: 'pay' }));
  }
});

it('spares the backlog of a type that gets its handler while the dialog is open', async () => {
  const junk = await add(3, { message_type: 'junk' });
  await add(5, {});
  const page = await open('messages?box=inbox&unhandled=true&state=pending');
  const yes = await askToDiscard(page, '8');
  await db.instance().inbox.claim(claimRequest({ messageType: 'pay', limit: 1 }));
  await db.expireInboxLeases();
  await yes();
  await see(page, 'Discarded 3 messages. 5 left unchanged: The message no longer matches');
  expect(await idsIn(DISCARDED)).toEqual(junk);
});

it('shows the progress of its count, offers nothing before the end, and stops counting at Cancel', async () => {
  await add(3300, failed);
  const page = await open(FAILED_PAYMENTS);
  const cancelled = Promise.withResolvers<void>();
  const seen = await after(page, 2, 'dry run', () => cancelled.promise);
  await button(page, 'Discard all matching').click();
  await see(page, 'Counting messages… 1,000 so far');
  expect(await page.getByRole('button', { name: /^Discard [\d,]+/ }).count()).toBe(0);
  await button(page, 'Cancel').click();
  await page.getByRole('dialog').waitFor({ state: 'detached' });
  cancelled.resolve();

  // A new count takes four requests, so the first one has sent none after its second.
  await askToDiscard(page, '3,300');
  expect([seen.requests, await db.count('inbox', { state: FAILED })]).toEqual([2 + 4, 3300]);
});

it('stops a change between two pages, and says how many it has changed', async () => {
  await add(2300, failed);
  const page = await open(FAILED_PAYMENTS);
  await after(page, 1, 'change', () => button(page, 'Stop').click());
  await (await askToDiscard(page, '2,300'))();
  await see(page, 'Discarded 1,000 messages. The operation stopped early');
  expect(await db.count('inbox', { state: DISCARDED })).toBe(1000);
});

it('goes on with the counted messages after a failed request', async () => {
  const counted = await add(2300, failed);
  const page = await open(FAILED_PAYMENTS);
  let changes = 0;
  await page.route('**/requests', (route) => {
    const { command, dryRun } = route.request().postDataJSON();
    const fails = command === 'discard' && !dryRun && ++changes === 2;
    return fails
      ? route.fulfill({ status: 503, json: { error: { message: 'No database' } } })
      : route.continue();
  });
  const yes = await askToDiscard(page, '2,300');
  await yes();
  await see(page, 'No database');
  await add(300, failed);
  await yes();
  await see(page, 'Discarded 2,300 messages.');
  expect(await idsIn(DISCARDED)).toEqual(counted);
});

it('says what a change has done whose answer was lost', async () => {
  const counted = await add(2300, failed);
  const page = await open(FAILED_PAYMENTS);
  let changes = 0;
  await page.route('**/requests', async (route) => {
    const { command, dryRun } = route.request().postDataJSON();
    if (command !== 'discard' || dryRun || ++changes !== 2) return route.continue();
    await route.fetch();
    await route.abort();
  });
  const yes = await askToDiscard(page, '2,300');
  await yes();
  await see(page, 'The answer was lost on its way. The last request may have changed its messages');
  await yes();
  await see(page, 'Discarded 2,300 messages. For 1,000 of them, an answer was lost');
  expect(await page.getByRole('status').textContent()).not.toContain('unchanged');
  expect(await idsIn(DISCARDED)).toEqual(counted);
});

it('gives each reason for a refusal its own count', async () => {
  const counted = await add(12, failed);
  const page = await open(FAILED_PAYMENTS);
  const yes = await askToDiscard(page, '12');
  await ask({ command: 'requeue', ids: counted.slice(0, 4) });
  await ask({ command: 'discard', ids: counted.slice(4, 11), by: 'ada', reason: 'junk' });
  await yes();
  await see(
    page,
    'Discarded 1 message. 7 left unchanged: The message has already been discarded. 4 left unchanged: The message is no longer Failed.',
  );
});

it('accounts for every lane of a group', async () => {
  for (const letter of 'abcdefg') await add(2, { ...failed, message_type: `job.${letter}` });
  const page = await open('failed');
  await button(page, 'Discard this group').click();
  await button(page, 'Discard 14 messages').waitFor();
  expect(await page.locator('dialog .subject').textContent()).toMatch(/job\.d, job\.e and 2 more lanes$/);
});

it('lists and discards a group with a long reason and emoji, and then lists it as Discarded', async () => {
  await add(3, { ...failed, last_error: `No ${'📦 is left. '.repeat(60)}` });
  await add(1, failed);
  const page = await open('failed');
  await page.getByRole('link', { name: /is left/ }).click();
  await (await askToDiscard(page, '3'))();
  await see(page, 'Discarded 3 messages.');
  await page.getByRole('link', { name: 'Discarded', exact: true }).click();
  await page.getByRole('heading', { name: '3 messages' }).waitFor();
});

it('says how to change all matches of a filter that names no lane', async () => {
  await add(2, failed);
  await see(await open('messages?box=inbox&state=failed&error=refused'), 'choose a destination, a type, a');
});

it('counts the old messages of every page, and requeues them only if you include them', async () => {
  await add(900, { ...failed, destination: 'orders' }, 'outbox');
  await add(1500, { ...failed, destination: 'orders', created_at_utc: daysAgo(400) }, 'outbox');
  const page = await open('messages?box=outbox&destination=orders&state=failed');
  await button(page, 'Requeue all matching').click();
  await see(page, 'Include 1,500 messages older than');
  await button(page, 'Requeue 900 messages').click();
  await see(page, 'Requeued 900 messages. 1,500 left unchanged');
  expect(await page.getByRole('status').textContent()).not.toContain('--');
  await button(page, 'Requeue all matching').click();
  await page.getByLabel('Include 1,500 messages').check();
  await button(page, 'Requeue 1,500 messages').click();
  await see(page, 'Requeued 1,500 messages.');
});

it('requeues messages whose onFailed has run only if you include them', async () => {
  const [id] = await add(3, {});
  const policy = { onFailedKey: 'block', hasOnFailed: true } as const;
  const claim = async () => (await db.inbox.claim(claimRequest({ messageType: 'pay' }))).messages;
  await db.inbox.markFailed(
    (await claim()).map((message) => ({ message, reason: 'no stock' })),
    policy,
  );
  for (const message of await claim()) {
    const transaction = await db.inbox.begin(limits);
    await db.inbox.markEnded(transaction, message, policy);
    await transaction.commit();
  }
  await see(await open(`message?id=${id}`), 'onFailed has run');
  const plain = await add(2, failed);
  const page = await open(FAILED_PAYMENTS);
  await button(page, 'Requeue all matching').click();
  await see(page, 'onFailed has already run for 3 messages');
  await inspect(page);
  await button(page, 'Requeue 2 messages').click();
  await see(page, 'Requeued 2 messages. 3 left unchanged');
  expect(await idsIn(PENDING)).toEqual(plain);
  await button(page, 'Requeue all matching').click();
  await page.getByLabel('Include 3 messages whose onFailed has run').check();
  await button(page, 'Requeue 3 messages').click();
  await see(page, 'Requeued 3 messages.');
  expect(await idsIn(FAILED)).toEqual([]);
});
