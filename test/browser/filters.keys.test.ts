import type { Page } from 'playwright-core';
import { afterAll, beforeEach, describe, expect, it } from 'vitest';
import { startConsoleProcess } from '../support/console.ts';
import { engine } from '../support/engine/engine.ts';
import { failedColumns } from '../support/engine/operations.ts';
import { button, inspectEveryLook, link, see, watchedBrowser } from './browser.ts';
import { type StillPage, stillPage } from './still-page.ts';

const db = await engine.createDatabase();
const running = await startConsoleProcess(['--url', db.url]);
const browser = await watchedBrowser();
beforeEach(() => db.clear());
afterAll(async () => {
  await running.stop();
  await db.drop();
});

const KEY = 'Partition or job key';
const LIST = 'messages?box=outbox&destination=orders&state=failed';
const open = (view: string) => stillPage(browser, `${running.url}#${view}`);
const field = (page: Page, name: string) => page.getByLabel(name, { exact: true });
const addFailed = (column: string, values: readonly string[]) =>
  db.insertMany(
    'outbox',
    values.map((value) => failedColumns({ [column]: value })),
  );

async function apply({ page, settle }: StillPage, name: string, text: string): Promise<void> {
  await field(page, name).fill(text);
  await button(page, 'Apply').click();
  await settle();
}

describe.each([
  ['a list', LIST, 'all matching'],
  ['the Failed groups', 'failed?box=outbox', 'this group'],
])('in %s', (_, view, which) => {
  const offered = (page: Page) =>
    Promise.all(['Requeue', 'Discard'].map((verb) => button(page, `${verb} ${which}`).isEnabled()));

  it('a key that is typed but not applied stops a requeue or a discard of all keys', async () => {
    await addFailed('partition_key', ['a', 'b', 'b']);
    const still = await open(view);
    const { page } = still;
    await field(page, KEY).fill('a');
    expect(await offered(page)).toEqual([false, false]);
    await see(page, 'Your changes to the filters are not applied yet.');
    await inspectEveryLook(page);
    await page.setViewportSize({ width: 1280, height: 800 });
    await apply(still, KEY, 'a');
    await button(page, `Discard ${which}`).click();
    await button(page, 'Discard 1 message').waitFor();
  });

  it('so does every other field, until it is as the address has it', async () => {
    await addFailed('partition_key', ['a']);
    const { page, settle } = await open(view);
    const time = '2026-03-01T07:30';
    const typed = {
      'Message type': 'x',
      'Reason contains': 'x',
      'Correlation id': 'x',
      From: time,
      To: time,
    };
    for (const [name, text] of Object.entries(typed)) {
      await field(page, name).fill(text);
      expect([name, await offered(page)]).toEqual([name, [false, false]]);
      await field(page, name).fill('');
      expect(await offered(page)).toEqual([true, true]);
    }
    // A date without a time has no value.
    await field(page, 'To').pressSequentially('0103');
    await field(page, KEY).focus();
    expect(await offered(page)).toEqual([false, false]);
    await field(page, KEY).fill('a');
    await link(page, 'Clear').click();
    await settle();
    expect(await field(page, KEY).inputValue()).toBe('');
    expect(await page.getByText('not applied yet').count()).toBe(0);
  });

  describe.each([
    [KEY, 'partition_key'],
    ['Correlation id', 'correlation_id'],
  ])('the field "%s"', (name, column) => {
    it('finds a value with outer spaces, and ignores a stray space if no message has it', async () => {
      await addFailed(column, ['a', 'a ', 'a ', 'b', 'b', 'b']);
      const still = await open(view);
      for (const [typed, applied, count] of [
        ['a', 'a', 1],
        ['a ', 'a ', 2],
        [' b ', 'b', 3],
        ['b ', 'b', 3],
        ['"a "', 'a ', 2],
      ] as const) {
        await apply(still, name, typed);
        expect(await still.page.locator('.card > header').first().textContent()).toMatch(
          new RegExp(`${count} (Failed )?message`),
        );
        expect(await field(still.page, name).inputValue()).toBe(applied);
        expect(await offered(still.page)).toEqual([true, true]);
      }
    });
  });
});

it('ticked messages can be changed beside a filter that is not applied', async () => {
  await addFailed('partition_key', ['a']);
  const { page } = await open(LIST);
  await field(page, KEY).fill('b');
  await page.getByRole('checkbox').check();
  expect(await button(page, 'Discard 1 selected').isEnabled()).toBe(true);
});

it('shows every space of a key', async () => {
  await addFailed('partition_key', ['a b', 'a   b', ' a b ']);
  const { page, settle } = await open(LIST);
  const cells = page.locator('[data-label="Key"]');
  expect((await cells.allInnerTexts()).sort()).toEqual(['" a b "', 'a   b', 'a b']);
  await page.locator('tr', { hasText: '"' }).getByRole('link').click();
  await settle();
  expect(await page.locator('.facts').first().innerText()).toContain('" a b "');
  await page.goto(`${running.url}#${LIST}&partitionKey=a+++b`);
  await button(page, 'Discard all matching').click();
  expect(await page.locator('.subject').innerText()).toContain('key a   b');
});

it("leads from a message's correlation id to the others in its state that share it", async () => {
  await addFailed('correlation_id', ['import-7', 'import-8']);
  const id = await db.insert('outbox', failedColumns({ correlation_id: 'import-7' }));
  const { page } = await open(`message?id=${id}`);
  await link(page, 'import-7').click();
  await see(page, 'Failed in the outbox · correlation id import-7');
  await see(page, '2 messages');
  expect(await field(page, 'Correlation id').inputValue()).toBe('import-7');
});
