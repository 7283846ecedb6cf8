import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, inject, test } from 'vitest';

/** Renames a member while `pg` loads, as a later release may, and then runs a statement. */
const PROGRAM = `
  import { registerHooks } from 'node:module';
  const [member, url] = process.argv.slice(1);
  registerHooks({
    load(file, context, next) {
      const loaded = next(file, context);
      if (!file.includes('/node_modules/pg/lib/')) return loaded;
      return { ...loaded, source: String(loaded.source).replaceAll('.' + member, '.renamed') };
    },
  });
  const { connect } = await import('./shared/engines/postgres/driver/connections.ts');
  const database = connect({ url }, { connectTimeoutMs: 600_000 });
  console.log(await database.query('SELECT').then(() => 'ran', String));
  await database.end();`;

const without = (member: string) =>
  promisify(execFile)(process.execPath, [
    '--input-type=module',
    '-e',
    PROGRAM,
    member,
    inject('postgresUrl'),
  ]);

test.each(['readyForQuery', '_result', '_types'])('a pg without %s is named as the cause', async (member) => {
  const { stdout } = await without(member);
  expect(stdout).toMatch(new RegExp(`^ConfigurationError: The installed version of pg lacks .*${member}`));
});

test('a pg that hides its prepared statements works, with a warning', async () => {
  const { stdout, stderr } = await without('parsedStatements');
  expect(stdout.trim()).toBe('ran');
  expect(stderr).toContain('pg lacks Connection.parsedStatements');
});
