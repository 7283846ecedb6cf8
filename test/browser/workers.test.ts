/** The console goes through the maintain function, which wakes real workers after each change. */
import type { Page } from 'playwright-core';
import { afterAll, beforeEach, describe, expect, it } from 'vitest';
import { State } from '../../shared/message/message.ts';
import { wakingFunction } from '../shared/operations/changing/waking-function.ts';
import { startConsoleProcess } from '../support/console.ts';
import { engine } from '../support/engine/engine.ts';
import { button, see, watchedBrowser } from './browser.ts';

const db = await engine.createDatabase();
const lambda = await wakingFunction(db);
const running = await startConsoleProcess(['--function', 'maintain', '--by', 'bob'], lambda.env);
const browser = await watchedBrowser();
beforeEach(() => db.clear());
afterAll(async () => {
  await running.stop();
  await lambda.stop();
  await db.drop();
});

describe.each([
  ['outbox', 'destination=orders'],
  ['inbox', 'messageType=order.placed'],
] as const)('in the %s', (box, lane) => {
  async function asking(verb: string, state: string): Promise<Page> {
    const page = await browser.newPage();
    await page.goto(`${running.url}#messages?box=${box}&${lane}&state=${state}`);
    await button(page, `${verb} all matching`).click();
    await page.getByRole('dialog').getByLabel('Reason').fill('INC-12');
    return page;
  }

  it('a discard of several pages frees none of its messages', async () => {
    const backlog = lambda.serve(box);
    await backlog.addStuck(30, 40);
    const page = await asking('Discard', 'pending');
    await button(page, 'Discard 1,200 messages').click();
    await see(page, /^Discarded [\d,]+ messages\./);
    expect([backlog.ran, await db.count(box, { state: State.Discarded })]).toEqual([[], 1200]);
    expect(lambda.wakes()).toBeGreaterThan(1);
  });

  it('a discard that is stopped after its first page frees no key', async () => {
    const backlog = lambda.serve(box);
    await backlog.addStuck(30, 40);
    const page = await asking('Discard', 'pending');
    await page.route('**/requests', async (route) => {
      const { command, dryRun } = route.request().postDataJSON();
      if (command === 'discard' && !dryRun) await button(page, 'Stop').click();
      await route.continue();
    });
    await button(page, 'Discard 1,200 messages').click();
    await see(page, 'The operation stopped early');
    const discarded = await db.count(box, { state: State.Discarded });
    expect(await page.getByRole('status').textContent()).toContain(
      `Discarded ${discarded.toLocaleString('en')} messages.`,
    );
    expect([backlog.ran, await db.count(box, { state: State.Pending })]).toEqual([[], 1200 - discarded]);
    expect(lambda.wakes()).toBeGreaterThan(0);
  });

  it('a requeue of several pages keeps the order of each key', async () => {
    const backlog = lambda.serve(box);
    await backlog.addSkipped(110, 10);
    const page = await asking('Requeue', 'failed');
    await button(page, 'Requeue 1,100 messages').click();
    await see(page, 'Requeued 1,100 messages.');
    expect([backlog.ran.length, backlog.outOfTurn()]).toEqual([1100, []]);
  });
});
