import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import { maintainFor } from '../../../shared/lambda/functions/maintain.ts';
import { closeConnections } from '../../../shared/lambda/runtime/connections.ts';
import { readSettings } from '../../../shared/lambda/settings/environment.ts';
import { cli, fakeLambda } from '../../support/cli.ts';
import { engine } from '../../support/engine/engine.ts';
import { adminEngine } from '../../support/engine/lambda.ts';

const db = await engine.createDatabase();
/** The server answers, but refuses the connection. */
const refusing = Object.assign(new URL(db.url), { pathname: '/absent' }).href;
const sharing = { check: 'shared-tables', severity: 'ok', what: 'Two deployments.', todo: 'Part them.' };
const lambda = await fakeLambda(async (name, event) => {
  if (name === 'sharing') return { command: 'doctor', worst: 'ok', findings: [sharing] };
  return await maintainFor(adminEngine)({ settings: readSettings({ RELAYBOX_DATABASE_URL: refusing }) })(
    event,
  );
});
afterAll(async () => {
  await lambda.stop();
  await closeConnections();
  await db.drop();
});

describe('the doctor prints one line and exits with 3 if it cannot reach the database', () => {
  it.each([
    ['by its URL', ['--url', refusing], /absent|Login failed/],
    ['through the function', ['--function', 'maintain'], /absent|Login failed/],
  ])('%s', async (_, target, cause) => {
    const { code, stdout, stderr } = await cli(['doctor', ...target], lambda.env);
    expect({ code, stdout }).toEqual({ code: 3, stdout: '' });
    expect(stderr.trim().split('\n')).toEqual([expect.stringMatching(cause)]);
  });
});

it('the doctor does not say that all is well below a note about shared tables', async () => {
  const { stdout, code } = await cli(['doctor', '--function', 'sharing'], lambda.env);
  expect(stdout).toMatch(/^NOTE +shared-tables: .*act on the note about shared tables/s);
  expect(stdout).not.toContain('No problems found');
  expect(code).toBe(0);
});

it('a locked table leads to the doctor, which does not advise a migration', async () => {
  const own = await engine.createDatabase({ tables: { schema: 'own' } });
  onTestFinished(() => own.drop());
  const { tx, rollback } = await own.begin();
  onTestFinished(rollback);
  const alter = `ALTER TABLE ${own.tables.inbox} ADD extra int`;
  await own.sqlWithin(tx, { postgres: alter, sqlserver: alter });
  const run = (command: string) => cli([command, '--url', own.url, '--schema', 'own']);
  expect((await run('status')).stderr).toContain('"relaybox doctor" names the session');
  expect(await run('doctor')).toMatchObject({ stdout: expect.stringContaining('table-lock'), stderr: '' });
});

it.each(['status', 'list', 'failed'])(
  '%s names the first migration on an empty database',
  async (command) => {
    const empty = await engine.createEmpty();
    onTestFinished(() => empty.drop());
    const { stderr } = await cli([command, '--url', empty.url]);
    expect(stderr).toContain('is missing migration 0001');
    expect(stderr).not.toContain('--start-empty');
  },
);
