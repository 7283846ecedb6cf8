import { afterAll, afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { closeConnections } from '../../../../shared/lambda/runtime/connections.ts';
import type { DoctorResponse, StatusResponse } from '../../../../shared/operations/responses/index.ts';
import { cli, fakeLambda } from '../../../support/cli.ts';
import { engine } from '../../../support/engine/engine.ts';
import { operatingOn } from '../../../support/engine/operations.ts';
import { addRenewal, pass, RENEWAL, SHOP, shopWith, sweep } from '../../../support/engine/removed-type.ts';
import { secondsFromNow } from '../../../support/engine/values.ts';
import { Pager } from '../causes/pager.ts';

const db = await engine.createDatabase();
const { ask } = operatingOn(db);
afterAll(() => db.drop());
afterEach(closeConnections);

const NOTICE = 'Delayed messages of renewal.due will not run, because a deployment removed their handler.';
const billing = { RELAYBOX_SOURCE: 'billing', POWERTOOLS_SERVICE_NAME: 'Billing' };
const hourly = { RELAYBOX_SWEEP_SECONDS: '3600' };
const renamed = shopWith('subscription.renew');

let id: string;
beforeEach(async () => {
  await db.clear();
  id = await addRenewal(db);
});

const deploy = (variables: Record<string, string>) => new Pager(db.url, variables);
const causes = async (pager: Pager, cycles: number) => (await pager.cycles(cycles)).map(({ cause }) => cause);

/** The doctor's findings about lanes, and the notifications of the next cycles. */
async function said(pager: Pager): Promise<string[]> {
  const { findings } = (await pager.maintain({ command: 'doctor' })) as DoctorResponse;
  const found = findings.filter(({ check, severity }) => check === 'lane' && severity !== 'ok');
  return [...found.map(({ what }) => what), ...(await causes(pager, 7))];
}

describe('delayed jobs of a type that the deployment has removed', () => {
  beforeEach(async () => {
    await sweep(db);
    await pass(db, 18);
  });

  it('notify once, and run at their time once the handler is back', async () => {
    const pager = deploy(renamed);
    expect(await causes(pager, 6)).toEqual([NOTICE]);
    expect(await causes(pager, 12)).toEqual([]);
    expect(pager.on).toHaveLength(1);

    expect(await said(deploy(shopWith('subscription.renew', RENEWAL)))).toEqual([]);
    await db.update('inbox', { next_attempt_at_utc: secondsFromNow(-1) });
    expect(await sweep(db)).toBe(1);
  });

  it('are named by status, doctor and trace', async () => {
    const pager = deploy(renamed);
    const lambda = await fakeLambda((_, event) => pager.maintain(event));
    onTestFinished(lambda.stop);
    const run = (...args: string[]) => cli([...args, '--function', 'maintain'], lambda.env);

    expect((await run('status')).stdout).toMatch(/renewal\.due .* handler removed; 1 scheduled/);
    expect((await run('trace', id)).stdout).toContain('This deployment has no handler for it');
    const { stdout } = await run('doctor');
    expect(stdout).toMatch(/WARNING +lane: renewal\.due has 1 waiting message, but this deployment/);
    const advised = /^ +relaybox (list .*)$/m.exec(stdout)?.[1] ?? '';
    expect((await run(...advised.split(' '))).stdout).toContain(id);
  });

  it.for([
    ["it was the stack's last handler", shopWith()],
    [
      'a stack built by hand lists its other types',
      { ...SHOP, RELAYBOX_INBOX_WAKE_QUEUE_URLS: '{"other":"http://127.0.0.1:1/0/wake"}' },
    ],
  ] as const)('are named if %s', async ([, variables]) => {
    expect(await said(deploy(variables))).toEqual([expect.stringContaining(RENEWAL), NOTICE]);
  });

  it('keep their notice on when they become due, and notify again once they are late', async () => {
    const pager = deploy(renamed);
    await pager.cycles(6);
    await db.update('inbox', { next_attempt_at_utc: secondsFromNow(-1) });
    expect(await causes(pager, 6)).toEqual([]);
    expect(pager.on).toMatchObject([{ cause: NOTICE }]);
    await db.update('inbox', { next_attempt_at_utc: secondsFromNow(-600) });
    expect(await causes(pager, 6)).toEqual(['Messages of renewal.due have no handler.']);
  });

  it('notify only as late messages, if one is due before the notice', async () => {
    const pager = deploy(renamed);
    await addRenewal(db);
    await db.update('inbox', { next_attempt_at_utc: secondsFromNow(-1) }, { id });
    expect(await causes(pager, 6)).toEqual([]);
    await db.update('inbox', { next_attempt_at_utc: secondsFromNow(-600) }, { id });
    expect(await causes(pager, 12)).toEqual(['Messages of renewal.due have no handler.']);
  });

  it.for([
    ['discarded', { command: 'discard', all: true, state: 'pending' }],
    ['paused', { command: 'pause' }],
  ] as const)('are no longer named once they are %s', async ([, request]) => {
    const pager = deploy(renamed);
    await pager.cycles(6);
    await ask({ ...request, messageType: RENEWAL, by: 'Ada', reason: 'retired' });
    expect((await said(pager)).filter((text) => !text.includes('was paused by Ada'))).toEqual([]);
    expect(pager.on).toEqual([]);
  });
});

describe('delayed jobs stay quiet', () => {
  it('if they were added ahead of their handler', async () => {
    expect(await said(deploy(renamed))).toEqual([]);
  });

  it('while their type may be on its way to another stack', async () => {
    await sweep(db);
    await pass(db, 10);
    expect(await said(deploy(renamed))).toEqual([]);
  });

  it.for([
    ['another stack took over', [SHOP, billing]],
    ['a stack with an hourly sweep took over before this one let go', [{ ...billing, ...hourly }, SHOP]],
    ['their handler is swept once an hour', [{ ...SHOP, ...hourly }]],
    ['their handler has no service name', [{}]],
  ] as const)('if %s', async ([, deployments]) => {
    for (const variables of deployments) {
      await sweep(db, variables);
      await pass(db, 1);
    }
    await pass(db, 30);
    expect(await said(deploy(renamed))).toEqual([]);
  });

  it('if a host served them last', async () => {
    await sweep(db, SHOP, { host: true });
    await pass(db, 30);
    expect(await said(deploy(renamed))).toEqual([]);
  });

  it.for([
    ['their handler is deployed, but has not run', shopWith(RENEWAL)],
    ['maintain was told of no handlers, as in a stack built by hand', SHOP],
  ] as const)('if %s', async ([, variables]) => {
    await sweep(db);
    await pass(db, 30);
    const pager = deploy(variables);
    expect(await said(pager)).toEqual([]);
    const { lanes } = (await pager.maintain({ command: 'status' })) as StatusResponse;
    expect(lanes.filter((lane) => 'removed' in lane)).toEqual([]);
  });
});
