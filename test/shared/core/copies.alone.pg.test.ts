/** Each warning is printed once per process, so the tests that expect none come first. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { cpSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { resolve } from 'node:path';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { readSettings } from '../../../shared/lambda/settings/environment.ts';
import { withMessageContext } from '../../../shared/message/context.ts';
import { type Copy, databaseForCopies, followUp, handleOne, inheritedBy } from '../../support/copies.ts';
import { createMigratedDatabase } from '../../support/migrated.ts';
import { watchWarnings } from '../../support/warnings.ts';

const db = await databaseForCopies();
afterAll(() => db.drop());

mkdirSync('.local', { recursive: true });
const folder = mkdtempSync(resolve('.local/copy-'));
afterAll(() => rmSync(folder, { recursive: true }));
cpSync('shared', `${folder}/shared`, { recursive: true });

function load(root: string): Copy {
  const require = createRequire(resolve(root, 'package.json'));
  return { ...require('./shared/lambda/postgres/index.ts'), ...require('./shared/host/postgres.ts') };
}
const [app, library] = [load('.'), load(folder)];
const bothCopies = `one in ${resolve()} and one in ${folder}.`;
const separate = { nested: 'separate' } as const;

test("a follow-up that another copy adds keeps the message's correlation id and hop count", async () => {
  const warnings = watchWarnings();
  expect(library.withTransaction).not.toBe(app.withTransaction);
  await handleOne(app, async (_, { outbox }) => {
    await outbox.add(followUp('refund'));
    await library.withTransaction(({ outbox }) => outbox.add(followUp('refund')), separate);
  });
  const inherited = { correlationId: 'request-1', hops: '1' };
  expect(await inheritedBy(db.pool, 'refund')).toEqual([inherited, inherited]);
  expect(warnings()).toEqual([]);
});

test("another copy's outbox keeps its own message behind a limiter", async () => {
  const inOtherMessage = withMessageContext(
    { headers: {}, correlationId: 'other' },
    AsyncLocalStorage.snapshot,
  );
  await handleOne(app, async () => {
    await library.withTransaction(
      ({ outbox }) => inOtherMessage(() => outbox.add(followUp('limited'))),
      separate,
    );
  });
  expect(await inheritedBy(db.pool, 'limited')).toMatchObject([{ correlationId: 'request-1' }]);
});

test('copies that do not meet get no warning', async () => {
  const warnings = watchWarnings();
  const elsewhere = await createMigratedDatabase();
  onTestFinished(() => elsewhere.drop());
  const settings = readSettings({ RELAYBOX_DATABASE_URL: elsewhere.url });
  await handleOne(app, () => library.withTransaction(() => undefined, { settings }));
  await handleOne(library, async () => undefined);
  const afterCommit = await app.withTransaction(() => AsyncLocalStorage.snapshot());
  await afterCommit(() => library.withTransaction(() => undefined));
  expect(warnings()).toEqual([]);
});

test("a caught nested call fails the other copy's transaction", async () => {
  const nested = () => library.withTransaction(() => undefined).catch(() => undefined);
  await expect(app.withTransaction(nested)).rejects.toThrow('refused inside another transaction');
});

test("a handler on another copy's host runs, and warns once with both places", async () => {
  const warnings = watchWarnings();
  await handleOne(library, async () => undefined, app);
  await handleOne(app, async () => undefined, library);
  expect(warnings()).toEqual([expect.stringContaining(`${bothCopies} Their handlers cannot pause`)]);
});
