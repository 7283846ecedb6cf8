/** Adds schedules to the start guide's stack, which has `logins: true`. No sweep of their handlers fires during the test. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject, it, onTestFinished } from 'vitest';
import { query } from '../../local/database/database.ts';
import { commandsIn } from '../support/app-page.ts';
import { emulatorSteps } from '../support/emulator-steps.ts';
import { createDatabaseOn } from '../support/server.ts';
import { emulatedProject, writeFiles } from './project.ts';
import { openTerminal } from './terminal.ts';

const WHOLE_WAY_MS = 2_400_000;
const patiently = { timeout: 600_000 };

const source = (name: string) => JSON.stringify(join(import.meta.dirname, 'schedules', name));

const constructs = `
  const rarely = { sweepInterval: Duration.hours(1) };
  const cleanUp = relaybox.addHandler('CleanUp', { messageType: 'cleanup.due', entry: 'functions/clean-up.ts', ...rarely });
  relaybox.addHandler('Digest', { messageType: 'digest.due', entry: 'functions/digest.ts', ...rarely });
  const tenants = relaybox.addProducer('Tenants', { entry: 'functions/tenants.ts', expectedConcurrency: 1 });
  new CfnOutput(this, 'CleanUpFunction', { value: cleanUp.function.functionName });
  new CfnOutput(this, 'TenantsFunction', { value: tenants.functionName });
`;

function addSchedules(project: string): void {
  const read = (name: string) => readFileSync(join(project, name), 'utf8');
  const stack = read('lib/shop-stack.ts').replace(/ {2}\}\n\}\n$/, `${constructs}$&`);
  writeFiles(project, {
    // Another file deploys the guide's stack to the same LocalStack.
    'app.ts': read('app.ts').replace("'ShopStack'", "'SchedulesStack'"),
    'lib/shop-stack.ts': `import { Duration } from 'aws-cdk-lib';\n${stack}`,
    'functions/clean-up.ts': `export { fixed as handler } from ${source('handlers.ts')};`,
    'functions/digest.ts': `export { perTenant as handler } from ${source('handlers.ts')};`,
    'functions/tenants.ts': `export { handler } from ${source('producer.ts')};`,
    'migrations/002_runs.sql': `CREATE TABLE runs (type text, tenant text, scheduled_at timestamptz, trigger text,
      ran_at timestamptz DEFAULT clock_timestamp(), login text DEFAULT current_user)`,
  });
}

it("a fixed schedule and a tenant's wake their functions through the wake queues, with the stack's own logins", {
  timeout: WHOLE_WAY_MS,
}, async () => {
  const database = await createDatabaseOn(inject('postgresUrl'));
  onTestFinished(() => database.drop());
  const project = emulatedProject(database.url);
  addSchedules(project);
  const { run, accountCalls } = await openTerminal(project, {
    'http://127.0.0.1:4566': inject('localstack'),
  });
  for (const command of commandsIn(emulatorSteps.deploy)) await run(command);

  async function invoke(output: string, event: object) {
    const url = `http://127.0.0.1:4566/2015-03-31/functions/<${output}>/invocations`;
    return JSON.parse(
      await run(`curl -sS ${url} -H 'content-type: application/json' -d '${JSON.stringify(event)}'`),
    );
  }
  const firstRuns = (type: string) =>
    query(
      'postgres',
      database.url,
      `SELECT tenant, trigger, login, ran_at >= scheduled_at AS "notEarly" FROM runs
       WHERE type = '${type}' ORDER BY scheduled_at LIMIT 2`,
    );

  // The stack does not know of a fixed schedule. This stands for the handler's first sweep, which starts it.
  await invoke('CleanUpFunction', { sweep: true });
  const added = await invoke('TenantsFunction', { seconds: 10 });
  expect(added).toMatchObject({
    login: expect.stringMatching(/^relaybox_\w+_producer$/),
    readsInbox: false,
    status: { state: 'waiting', attempts: 0, nextAt: expect.any(String) },
  });

  const woken = { trigger: 'wake', notEarly: true, login: expect.stringMatching(/^relaybox_\w+_handler$/) };
  const digest = { ...woken, tenant: 'clinic-1' };
  await expect.poll(() => firstRuns('digest.due'), patiently).toEqual([digest, digest]);
  await expect
    .poll(async () => (await invoke('TenantsFunction', {})).status, patiently)
    .toMatchObject({ state: 'processed', attempts: 1, nextAt: expect.any(String) });
  // The first time may come while the sweep is still running.
  await expect.poll(async () => (await firstRuns('cleanup.due'))[1], patiently).toMatchObject(woken);

  await run('emulated npx cdk destroy -c relaybox:emulator=true --force');
  expect(accountCalls).toEqual([]);
});
