/** Follows the advice for tables that are not where they are expected, and then looks for a message that was waiting. */
import { expect, onTestFinished, test } from 'vitest';
import { type PostgresTables, postgresNames } from '../../../../shared/engines/postgres/names.ts';
import { checkSchema } from '../../../../shared/engines/postgres/schema/check.ts';
import { cli } from '../../../support/cli.ts';
import { createMigratedDatabase } from '../../../support/migrated.ts';

/** What a reader does about some words. It is left out if their condition does not hold. */
type Remedy = [words: RegExp, act: (match: RegExpExecArray) => unknown];

async function service() {
  const { pool, url, drop } = await createMigratedDatabase();
  onTestFinished(drop);
  await pool.query(`INSERT INTO outbox_messages (id, destination, message_type, payload, created_at_utc)
    VALUES (gen_random_uuid(), 'orders', 'order.placed', '{}', now())`);
  const run = (command: string) => cli([...command.split(' '), '--url', url]);
  return {
    pool,
    run,
    migrate: [/run "relaybox (migrate.*?)"/i, ([, command = '']) => run(command)] satisfies Remedy,
    errorAtStart: (tables: PostgresTables) => checkSchema(pool, postgresNames(tables)).then(() => '', String),
    /** What a worker with these settings finds. */
    async waiting(tables: PostgresTables) {
      const names = postgresNames(tables);
      await checkSchema(pool, names);
      return (await pool.query(`SELECT FROM ${names.outbox}`)).rowCount;
    },
  };
}

/** Follows the remedy that the text names first. */
async function follow(text: string, ...remedies: Remedy[]): Promise<void> {
  const [first] = remedies
    .filter(([words]) => words.test(text))
    .toSorted(([a], [b]) => text.search(a) - text.search(b));
  if (!first) expect.fail(`No remedy applies: ${text}`);
  const [words, act] = first;
  await act(words.exec(text));
}

test('a worker with the wrong schema is led back to its messages', async () => {
  const { migrate, errorAtStart, waiting } = await service();
  let tables: PostgresTables = { schema: 'relaybox' };
  const correct: Remedy = [/messages are in another schema.*correct that setting/, () => (tables = {})];
  await follow(await errorAtStart(tables), migrate, correct);
  expect(await waiting(tables)).toBe(1);
});

test('a migration with other table names offers another schema only to another service', async () => {
  const { run, waiting } = await service();
  let tables: PostgresTables = { outboxTable: 'sent' };
  const { stderr } = await run('migrate --outbox-table sent');
  // Both would end the error, so this reader takes the other schema if nothing speaks against it.
  if (/another schema(?! only)/.test(stderr)) {
    await run('migrate --outbox-table sent --schema other');
    tables = { ...tables, schema: 'other' };
  } else tables = { outboxTable: /for the tables "(\w+)"/.exec(stderr)?.[1] };
  expect(await waiting(tables)).toBe(1);
});

type Service = Awaited<ReturnType<typeof service>>;

async function doctorsAdvice({ run }: Service): Promise<string> {
  const { findings } = (await run('doctor --json')).json() as { findings: { check: string; todo: string }[] };
  return findings.find(({ check }) => check === 'table')?.todo ?? '';
}

test.each<[string, (service: Service) => Promise<string>]>([
  ['the startup check', ({ errorAtStart }) => errorAtStart({})],
  ['the doctor', doctorsAdvice],
  ['a command', async ({ run }) => (await run('status')).stderr],
])('the advice of %s brings a moved table back', async (_, advice) => {
  const shop = await service();
  const { pool, migrate, waiting } = shop;
  await pool.query('CREATE SCHEMA moved; ALTER TABLE outbox_messages SET SCHEMA moved');
  const undo: Remedy = [
    /moved, undo/,
    () => pool.query('ALTER TABLE moved.outbox_messages SET SCHEMA public'),
  ];
  await follow(await advice(shop), migrate, undo);
  expect(await waiting({})).toBe(1);
});

test('a table that was dropped is still created again', async () => {
  const { pool, migrate, errorAtStart, waiting } = await service();
  await pool.query('DROP TABLE outbox_messages');
  await follow(await errorAtStart({}), migrate);
  expect(await waiting({})).toBe(0);
});
