import { afterAll, expect, test } from 'vitest';
import { cli } from '../support/cli.ts';
import { engine } from '../support/engine/engine.ts';
import { failedColumns, operatingOn } from '../support/engine/operations.ts';
import { inboxRow } from '../support/inbox-rows.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());
const { ask, row } = operatingOn(db);
const id = await row(failedColumns());
const run = (...args: string[]) => cli([...args, '--url', db.url]);

test.each([() => ` ${id}`, () => `${id}\r`, () => id.toUpperCase()])(
  'a row id is found with spaces around it, and in any case (%#)',
  async (paste) => {
    const pasted = paste();
    expect((await ask({ command: 'trace', id: pasted })).messages).toMatchObject([{ id }]);
    expect((await ask({ command: 'show', id: pasted })).messages).toMatchObject([{ id }]);
    expect((await ask({ command: 'requeue', ids: [pasted], dryRun: true })).changed).toHaveLength(1);
  },
);

test.each(['{#}', '"#",', 'urn:uuid:#'])('a row id written as %s is refused', async (form) => {
  const ids = [form.replace('#', id)];
  await expect(ask({ command: 'requeue', ids, dryRun: true })).rejects.toThrow('must be a UUID');
});

test("a sender's id is found with its padding, and without it", async () => {
  await db.inbox.ingest(
    ['evt_1', '"etag"'].map((externalMessageId) => inboxRow({ source: 'a', externalMessageId })),
  );
  for (const [pasted, externalMessageId] of [
    [' evt_1\r', 'evt_1'],
    ['"etag"', '"etag"'],
  ]) {
    const shown = await ask({ command: 'show', source: 'a', externalMessageId: pasted });
    expect(shown.messages).toMatchObject([{ externalMessageId }]);
    expect((await ask({ command: 'trace', id: pasted })).messages).toMatchObject([{ externalMessageId }]);
  }
});

test('the command line takes a pasted list of ids and a pasted time', async () => {
  expect((await run('requeue', `${id},\r\n${id}`, '--dry-run')).code).toBe(0);
  const listed = await run('failed', '--outbox', '--since', ' 2001-03-01T02:00Z\r');
  expect(listed.stdout).toContain(id);
  expect(listed.stderr).toBe('');
});

test('the command line names padding that counts as part of a name', async () => {
  expect((await run('failed', '--key', 'k\r')).stderr).toContain('--key begins or ends with a space');
});

test('a refused password that has padding is named, but not shown', async () => {
  const url = Object.assign(new URL(db.url), { password: '[hunter2]' }).href;
  const { code, stderr } = await cli(['status', '--url', url]);
  expect(code).toBe(3);
  expect(stderr).toContain('a quote or a bracket');
  expect(stderr).not.toContain('hunter2');
});
