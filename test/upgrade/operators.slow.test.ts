/** An operator's command line and the deployed maintain function can be of different releases. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { afterAll, expect, inject, onTestFinished, test, vi } from 'vitest';
import { maintainFor } from '../../shared/lambda/functions/maintain.ts';
import { closeConnections } from '../../shared/lambda/runtime/connections.ts';
import { readSettings } from '../../shared/lambda/settings/environment.ts';
import type { DoctorResponse, StatusResponse } from '../../shared/operations/responses/index.ts';
import { cli, fakeLambda } from '../support/cli.ts';
import { enter, startConsoleProcess } from '../support/console.ts';
import { engine } from '../support/engine/engine.ts';
import { adminEngine } from '../support/engine/lambda.ts';
import { failedColumns } from '../support/engine/operations.ts';
import { addRenewal, pass, RENEWAL, shopWith, sweep } from '../support/engine/removed-type.ts';
import { secondsFromNow } from '../support/engine/values.ts';
import { atTerminal } from '../support/terminal.ts';
import { Lambda } from './lambda.ts';

const last = inject('builds').at(-1);
assert(last);
const { folder } = last;

const db = await engine.createDatabase();
afterAll(() => closeConnections().then(() => db.drop()));
const variables = { RELAYBOX_DATABASE_URL: db.url, ...shopWith('order.placed') };

const delayed = await addRenewal(db);
await sweep(db);
await pass(db, 30);
const inThirdAttempt = await db.insert('inbox', {
  message_type: 'order.placed',
  state: 1,
  retry_count: 3,
  last_error: 'no rate',
  locked_until_utc: secondsFromNow(86_400),
});

/** Serves the function, and returns what each command prints. Only the doctor may exit with 1. */
async function operate(maintain: (event: unknown) => Promise<unknown>) {
  const lambda = await fakeLambda((_, event) => maintain(event));
  onTestFinished(lambda.stop);
  async function run(...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await cli([...args, '--function', 'maintain'], lambda.env);
    expect({ code, stderr }).toEqual({ code: args[0] === 'doctor' ? 1 : 0, stderr: '' });
    return stdout;
  }
  return { run, env: lambda.env };
}

/** Has 1,200 Failed messages requeued after a question, and returns how many stay Failed. */
async function requeueWhile(env: Readonly<Record<string, string>>, meanwhile: number): Promise<number> {
  const fail = (count: number) =>
    db.insertMany('inbox', Array(count).fill({ message_type: 'pay', ...failedColumns() }));
  onTestFinished(async () => void (await db.remove('inbox', { message_type: 'pay' })));
  await fail(1200);
  const person = atTerminal(['requeue', '--all', '--type', 'pay', '--json', '--function', 'maintain'], env);
  await person.question();
  if (meanwhile > 0) await fail(meanwhile);
  const { code, json } = await person.yes();
  expect([code, json()]).toEqual([
    0,
    {
      command: 'requeue',
      dryRun: false,
      changed: Array(1200).fill({ id: expect.any(String), box: 'inbox' }),
      refused: [],
      next: null,
      empty: false,
    },
  ]);
  return await db.count('inbox', { state: 3 });
}

test("the last release's command line and console work with today's maintain function", async () => {
  vi.stubEnv('RELAYBOX_TEST_CLI', join(folder, 'dist/cli/main.js'));
  onTestFinished(() => void vi.unstubAllEnvs());
  const { run, env } = await operate(maintainFor(adminEngine)({ settings: readSettings(variables) }));

  expect(await run('status')).toContain(RENEWAL);
  expect(await run('doctor')).toContain('this deployment no longer has a handler');
  expect(await run('trace', delayed)).toContain('No handler asks for its type');
  expect(await run('trace', inThirdAttempt)).toContain('retried: no rate');

  expect(await requeueWhile(env, 0)).toBe(0);

  const running = await startConsoleProcess(['--function', 'maintain'], env);
  onTestFinished(async () => void (await running.stop()));
  const visitor = await enter(running);
  const { lanes } = await visitor.ask<StatusResponse>({ command: 'status' });
  expect(lanes).toContainEqual(expect.objectContaining({ removed: true }));
  const { findings } = await visitor.ask<DoctorResponse>({ command: 'doctor' });
  expect(findings).toContainEqual(expect.objectContaining({ check: 'lane', severity: 'warning' }));
});

test("today's command line works with the last release's maintain function", async () => {
  const lambda = await new Lambda().start({});
  const bundle = join(folder, 'dist/bundles/postgres/maintain');
  lambda.functions.set('maintain', { folder: bundle, handler: 'index.handler', variables });
  const { run, env } = await operate((event) => lambda.invoke('maintain', event));

  expect(await run('status')).toContain(RENEWAL);
  expect(await run('doctor')).toContain('worker');
  expect(await run('trace', delayed)).toContain('Scheduled by a delay');
  expect(await run('trace', inThirdAttempt)).toContain('leased');
  expect(await run('show', inThirdAttempt)).toMatch(/^failed +2 times/m);
  expect(await requeueWhile(env, 300)).toBe(300);
});
