import type { Engine } from '../../../shared/lambda/runtime/engine.ts';
import type { Sql, TestTx } from '../../support/engine/test-engine.ts';

/** A child process cannot ask the test run for the engine, so it goes by the database URL. */
const url = process.env['RELAYBOX_DATABASE_URL'] ?? '';
const name = url.startsWith('sqlserver:') ? 'sqlserver' : 'postgres';

async function load(): Promise<Engine<TestTx>> {
  if (name === 'sqlserver') return (await import('../../../shared/lambda/sqlserver/engine.ts')).sqlServer;
  return (await import('../../../shared/lambda/postgres/engine.ts')).postgres;
}

export const engine = await load();

/** Runs this engine's variant of a statement and returns its rows. */
export async function run(
  tx: TestTx,
  text: Sql,
  values: unknown[],
): Promise<readonly Record<string, unknown>[]> {
  return (await tx.query(text[name], values)).rows;
}

/** Writes an effect for `db.effects` to read. */
export async function writeEffect(tx: TestTx, id: string): Promise<void> {
  await run(
    tx,
    {
      postgres: 'INSERT INTO effects (id) VALUES ($1)',
      sqlserver: 'INSERT INTO dbo.Effects ([Id]) VALUES (@p1)',
    },
    [id],
  );
}
