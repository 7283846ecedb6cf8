/** `tx` reads the application's statements. The server is the judge of whether it has read them rightly. */
import * as fc from 'fast-check';
import type pg from 'pg';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { closeConnections, withTransaction } from '../../../../../../shared/lambda/postgres/index.ts';
import { readSettings } from '../../../../../../shared/lambda/settings/environment.ts';
import { createMigratedDatabase } from '../../../../../support/migrated.ts';

const db = await createMigratedDatabase();
await db.pool.query('CREATE TABLE notes (n serial, body text)');
afterAll(() => closeConnections().then(db.drop));
const options = { settings: readSettings({ RELAYBOX_DATABASE_URL: db.url }), poolSize: 1 };

const content = fc.string({
  unit: fc.constantFrom(
    ...["'", '"', '\\', ';', '\n', '\r', '--', '/*', '*/', '$$', '$1', ' ', 'é'],
    ...['commit', 'savepoint a', 'rollback and chain', 'set app.a = 1', 'do ', 'set_config(', 'reset all'],
  ),
  maxLength: 6,
});
const quoted = (text: string) => `'${text.replaceAll("'", "''")}'`;
const quote = fc.constantFrom(
  quoted,
  (text: string) => `E'${text.replace(/['\\]/g, '\\$&')}'`,
  (text: string) => `$t${text.length}$${text} $t${text.length}$`,
);
const literal = fc.tuple(quote, content).map(([quote, text]) => quote(text));
const gap = fc.oneof(
  fc.constantFrom(' ', '\n', '\t', '/**/', " /* chain; /* ' */ commit */ "),
  content.map((text) => ` --${text.replace(/[\n\r]/g, '')}\n`),
);

const SETTINGS = "SELECT concat(current_setting('app.a', true)) AS a, current_setting('search_path') AS path";

/** Each space becomes a gap, and each `?` a literal. */
const written = (...templates: string[]) =>
  fc
    .tuple(fc.constantFrom(...templates), gap, literal)
    .map(([template, space, value]) => template.replace(/[ ?]/g, (mark) => (mark === '?' ? value : space)));
const inBlock = written('BEGIN SET app.a = ? ; END', "BEGIN PERFORM set_config('app.a', ? , false); END");
const statement = fc.oneof(
  written(
    'SELECT ? AS "a;""b", 1 AS a$$b',
    'INSERT INTO notes (body) VALUES ( ? )',
    'UPDATE notes SET body = ?',
  ),
  written('SET app.a = ?', 'set local app.a TO ?', 'SET SESSION search_path = public,other', 'RESET app.a'),
  written("SELECT set_config('app.a', ? , false)", `SELECT pg_catalog."set_config"('app.' || 'a', ? , true)`),
  written('SAVEPOINT chain', 'ROLLBACK TO chain', 'rollback work to savepoint "chain"', 'RELEASE chain'),
  fc.tuple(quote, inBlock).map(([quote, body]) => `DO ${quote(body)}`),
  fc.constantFrom(SETTINGS, 'SELECT body FROM notes ORDER BY n', 'SELECT 1/0'),
);
const texts = fc.array(
  fc.array(statement, { minLength: 1, maxLength: 3 }).map((statements) => statements.join(';')),
  { minLength: 1, maxLength: 6 },
);

/** After an error, the program goes on from the transaction's start. */
async function play(client: pg.ClientBase, program: readonly string[]): Promise<unknown[]> {
  const outcomes: unknown[] = [];
  await client.query('SAVEPOINT start; SAVEPOINT chain');
  for (const text of program) {
    try {
      const results: pg.QueryResult[] = [await client.query(text)].flat();
      outcomes.push(results.map(({ command, rowCount, rows }) => ({ command, rowCount, rows })));
    } catch (error) {
      outcomes.push(Object(error).code);
      await client.query('ROLLBACK TO start; SAVEPOINT chain');
    }
  }
  return outcomes;
}

async function takeNotes(): Promise<unknown[]> {
  const taken = 'WITH taken AS (DELETE FROM notes RETURNING *) SELECT body FROM taken ORDER BY n';
  return (await db.pool.query(taken)).rows;
}

test('generated statements give the same results as on a plain client, and leave no setting behind', async () => {
  const plain = await db.pool.connect();
  onTestFinished(() => plain.release(true));
  const session = async () =>
    (await withTransaction(({ tx }) => tx.query(`${SETTINGS}, pg_backend_pid()`), options)).rows;
  const fresh = await session();

  await fc.assert(
    fc.property(texts, async (program) => {
      await plain.query('RESET ALL');
      await plain.query('BEGIN');
      const expected = await play(plain, program);
      await plain.query('COMMIT');
      const committed = await takeNotes();

      expect(await withTransaction(({ tx }) => play(tx, program), options)).toEqual(expected);
      expect(await takeNotes()).toEqual(committed);
      expect(await session()).toEqual(fresh);
    }),
    { seed: 1, numRuns: 200 },
  );
});

test('only a real ROLLBACK AND CHAIN is refused', async () => {
  const run = (text: string) => withTransaction(({ tx }) => tx.query(text), options);
  await run("SAVEPOINT a; ROLLBACK TO SAVEPOINT a /*application='supply-chain'*/");
  await expect(run('SELECT 1; ROLLBACK /* all */ AND CHAIN')).rejects.toThrow(/ROLLBACK was refused/);
});
