/** `--tenant` selects one tenant's messages, and the views name the tenant. */
import { afterAll, beforeEach, expect, test } from 'vitest';
import { State } from '../../shared/message/message.ts';
import { cli } from '../support/cli.ts';
import { engine } from '../support/engine/engine.ts';
import { failedColumns, operatingOn } from '../support/engine/operations.ts';
import { daysAgo } from '../support/engine/values.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());
beforeEach(() => db.clear());
const { ask } = operatingOn(db);

const run = (...words: string[]) => cli([...words, '--url', db.url]);
const signed = ['--reason', 'closed', '--yes'];
const processed = { state: State.Processed, processed_at_utc: daysAgo(0), payload: '"Ann"' };

/** Adds a row of gym-7 to each table, beside those that a collation or a pattern would confuse with it. */
async function addBesideOthers(tables: readonly Parameters<typeof db.insert>[0][], columns: object) {
  const ids: string[] = [];
  for (const table of tables) {
    ids.push(await db.insert(table, { ...columns, tenant: 'gym-7' }));
    for (const tenant of ['gym-70', 'GYM-7', 'gym-7 ', null]) await db.insert(table, { ...columns, tenant });
  }
  return ids.sort();
}

async function changedBy(...words: string[]): Promise<string[]> {
  const { changed } = (await run(...words, '--json')).json() as { changed: { id: string }[] };
  return changed.map(({ id }) => id).sort();
}

test.each(['requeue', 'discard'])('%s takes exactly one tenant, in both boxes', async (command) => {
  const own = await addBesideOthers(['outbox', 'inbox'], failedColumns());
  expect(await changedBy(command, '--all', '--tenant', 'gym-7', ...signed)).toEqual(own);
});

test('erase takes exactly one tenant, also in the archive, and says that the tenant stays', async () => {
  const own = await addBesideOthers(['outbox', 'inbox', 'archive'], processed);
  expect(await changedBy('erase', '--all', '--tenant', 'gym-7', ...signed)).toEqual(own);

  const { messages } = await ask({ command: 'list', box: 'inbox', state: 'processed', tenant: 'gym-7' });
  expect(messages).toMatchObject([{ tenant: 'gym-7', erasedAt: expect.any(String) }]);
  const { stdout } = await run('erase', '--all', '--containing', 'gym-70', ...signed);
  expect(stdout).toContain("The text stays in the message's tenant");
});

test('an empty tenant is refused, although the other filters would do', async () => {
  await db.insert('inbox', failedColumns({ message_type: 'pay', tenant: 'gym-7' }));
  for (const command of ['discard', 'requeue', 'replay', 'erase'])
    expect((await run(command, '--all', '--type', 'pay', '--tenant', '', ...signed)).code).toBe(2);
  expect(await db.count('inbox', { state: State.Failed })).toBe(1);
});

test('a tenant that is empty or too long is refused with the reason', async () => {
  expect((await run('discard', '--all', '--tenant', '', ...signed)).stderr).toContain('--tenant is empty');
  expect((await run('list', '--tenant', 'x'.repeat(201))).stderr).toContain('1 to 200 characters');
  expect((await run('list', '--tenant', '🙂'.repeat(200))).code).toBe(0);
});

test.each(['outbox', 'inbox'] as const)(
  'the views of the %s name a tenant only if there is one',
  async (box) => {
    for (const tenant of ['gym-7', null]) {
      await db.clear();
      const id = await db.insert(box, failedColumns({ tenant, payload: '"Ann"' }));
      for (const words of [['failed'], ['find', 'Ann'], ['show', id], ['trace', id]]) {
        const [text, json] = [(await run(...words)).stdout, (await run(...words, '--json')).stdout];
        expect([text, json]).toEqual([expect.stringContaining(id), expect.stringContaining(id)]);
        expect([/tenant/i.test(text), text.includes('gym-7')], text).toEqual([!!tenant, !!tenant]);
        expect(/"tenant":([^,]*)/.exec(json)?.[1]).toBe(tenant ? '"gym-7"' : undefined);
      }
    }
  },
);
