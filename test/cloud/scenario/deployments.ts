import { type Fields, field } from '../aws.ts';
import type { Finished } from '../programs.ts';
import { must } from '../steps.ts';
import type { Trial } from '../trial.ts';

export const CHANGE = { afterSuccess: 'delete' };

/** The app without its build. The first deploy makes the bundles, and the second shows that a new build equals them. */
const BUILT_APP = 'node infra/app.ts';

export async function bootstrap({ aws, deployment }: Trial): Promise<undefined> {
  const account = field(await aws.query('sts', 'GetCallerIdentity'), 'Account');
  succeeded(await deployment.bootstrap(`aws://${account}/${aws.access.region}`));
}

export async function first({ deployment }: Trial): Promise<string> {
  const output = succeeded(await deployment.deploy());
  return `${(output.match(/CREATE_COMPLETE/g) ?? []).length} resources`;
}

export async function schemaVersion({ pool }: Trial): Promise<string> {
  const { rows } = await pool().query('SELECT max(version) AS version FROM relaybox_schema_version');
  must(rows[0].version > 0, 'No migration step is recorded.');
  return `schema version ${rows[0].version}`;
}

export async function unchanged({ deployment }: Trial): Promise<undefined> {
  const output = succeeded(await deployment.deploy());
  must(/\(no changes\)/.test(output) && !/UPDATE_|CREATE_/.test(output), output);
}

export async function changed({ deployment }: Trial): Promise<undefined> {
  const output = succeeded(await deployment.deploy(CHANGE, BUILT_APP));
  must(/UPDATE_COMPLETE/.test(output), output);
}

/** The migration cannot grant a role that does not exist. */
export async function unknownRole(trial: Trial): Promise<string> {
  return await rollsBack(trial, { loginRoles: '["no_such_role"]' }, 'no_such_role');
}

/** Moves the tables to a schema in which another object blocks the migration. */
export async function blocked(trial: Trial): Promise<string> {
  await trial.pool().query('CREATE SCHEMA elsewhere');
  await trial.pool().query('CREATE VIEW elsewhere.outbox_messages AS SELECT 1 AS id');
  return await rollsBack(trial, { ...CHANGE, schema: 'elsewhere' }, 'elsewhere');
}

async function rollsBack({ deployment, stack }: Trial, changes: Fields, cause: string): Promise<string> {
  const { code, output } = await deployment.deploy(changes, BUILT_APP);
  must(code !== 0, `The deploy went through:\n${output}`);
  must(/_FAILED.*Trigger/.test(output) && /ROLLBACK/.test(output), output);
  const status = await stack.status();
  must(status === 'UPDATE_ROLLBACK_COMPLETE', `The stack is ${status}:\n${output}`);
  const failure = (await stack.events()).find(
    (event) => event.status.endsWith('_FAILED') && event.reason.includes(cause),
  );
  must(failure !== undefined, `No event of the stack names ${cause}:\n${output}`);
  return failure.reason.split('\n')[0] ?? '';
}

export function succeeded({ code, output }: Finished): string {
  must(code === 0, output);
  return output;
}
