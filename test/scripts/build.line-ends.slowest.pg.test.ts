import { execFile } from 'node:child_process';
import { mkdirSync, readFileSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { createEmptyDatabase } from '../support/database.ts';
import { findPaths } from '../support/paths.ts';
import { scratchFolder } from '../support/scratch.ts';

const SCHEMA = `
  SELECT indexdef AS text FROM pg_indexes WHERE schemaname = 'public'
  UNION ALL SELECT pg_get_functiondef(oid) FROM pg_proc WHERE pronamespace = 'public'::regnamespace
  UNION ALL SELECT conname || pg_get_constraintdef(oid) FROM pg_constraint WHERE connamespace = 'public'::regnamespace
  UNION ALL SELECT concat(relname, reloptions) FROM pg_class WHERE relnamespace = 'public'::regnamespace
  UNION ALL SELECT concat_ws(' ', table_name, column_name, data_type, column_default, is_nullable)
    FROM information_schema.columns WHERE table_schema = 'public'
  ORDER BY 1`;

const node = async (...args: string[]) => (await promisify(execFile)(process.execPath, args)).stdout;

/** It goes around Git, so .gitattributes cannot help. */
function sourcesWithCrlf(): string {
  const folder = scratchFolder();
  const paths = findPaths(['{shared,cli,local,infra,functions,scripts}/**', '{package,tsconfig*}.json']);
  for (const file of paths.filter((path) => statSync(path).isFile())) {
    mkdirSync(join(folder, dirname(file)), { recursive: true });
    writeFileSync(join(folder, file), readFileSync(file, 'utf8').replace(/\r?\n/g, '\r\n'));
  }
  symlinkSync(resolve('node_modules'), join(folder, 'node_modules'), 'junction');
  return folder;
}

async function migrateWith(cli: string) {
  const database = await createEmptyDatabase();
  onTestFinished(() => database.drop());
  await node(cli, 'migrate', '--url', database.url);
  await node(cli, 'migrate', '--check', '--url', database.url);
  return {
    schema: (await database.pool.query(SCHEMA)).rows.map(({ text }) => text),
    postgresScript: await node(cli, 'migrate', '--sql'),
    sqlServerScript: await node(cli, 'migrate', '--sql', '--engine', 'sqlserver'),
  };
}

test('a package that is built from sources with CRLF migrates to the same schema', async () => {
  const folder = sourcesWithCrlf();
  await node(join(folder, 'scripts/build.ts'));
  const shipped = join(folder, 'dist/shared/engines/postgres/schema/migrations/0003_indexes.sql');
  expect(readFileSync(shipped, 'utf8')).toContain('\r\n');

  const built = await migrateWith(join(folder, 'dist/cli/main.js'));
  expect(built.schema).toContainEqual(expect.stringContaining('FUNCTION public.relaybox_add'));
  expect(built).toEqual(await migrateWith('cli/main.ts'));
});
