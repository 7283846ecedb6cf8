import { afterAll, beforeEach, describe, expect, it } from 'vitest';
import { Deadline } from '../../../../shared/core/deadline.ts';
import { UNREADABLE_TYPE } from '../../../../shared/message/envelope/names.ts';
import { doctor } from '../../../../shared/operations/doctor/doctor.ts';
import { maintain } from '../../../../shared/operations/maintain.ts';
import { operate, type Responses } from '../../../../shared/operations/operate.ts';
import type { Deployment } from '../../../../shared/operations/port/port.ts';
import { cli } from '../../../support/cli.ts';
import { engine } from '../../../support/engine/engine.ts';
import { secondsFromNow } from '../../../support/engine/values.ts';
import { claimRequest, inboxRow } from '../../../support/inbox-rows.ts';
import { recorder } from '../../../support/recorder.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());
beforeEach(() => db.clear());

const run = (...args: string[]) => cli([...args, '--url', db.url]);
const poll = (messageType = 'order.placed') => db.instance().inbox.claim(claimRequest({ messageType }));
const removed = { isConfigured: () => false };
const deployed = { isConfigured: () => true };

/** A type whose handler last polled `silence` seconds ago, with a message that has been due for `age` seconds. */
async function dueMessage(age: number, silence: number): Promise<string> {
  await poll();
  await db.update('inboxLanes', { last_claim_at_utc: secondsFromNow(-silence) });
  await db.inbox.ingest([inboxRow()]);
  await db.update('inbox', { created_at_utc: secondsFromNow(-age) });
  return String((await db.rows('inbox'))[0]?.id);
}

async function diagnosis(id: string, deployment: Deployment = {}) {
  const { findings } = await doctor(db.operations, deployment);
  const { messages } = (await operate(
    db.operations,
    { command: 'trace', id },
    deployment,
  )) as Responses['trace'];
  const lane = findings.filter(({ check, severity }) => check === 'lane' && severity !== 'ok');
  return { findings: lane, obstacle: messages[0]?.obstacle };
}

describe('a handler that was removed or renamed', () => {
  const named = expect.stringContaining('removed or renamed');

  it.each([
    ['within seconds by the function', 15, removed, 'warning'],
    ['after a missed sweep without the function', 90, {}, 'warning'],
    ['as the only problem once its messages are late', 400, {}, 'problem'],
  ])('is named %s', async (_, age, deployment, severity) => {
    expect(await diagnosis(await dueMessage(age, age + 5), deployment)).toMatchObject({
      findings: [{ severity, what: named }],
      obstacle: { kind: 'no-handler', reason: named },
    });
  });

  it('is named by trace although it left its type unavailable', async () => {
    const id = await dueMessage(3_600, 3_600);
    const outage = { failures: 1, reason: '503', retryInSeconds: 0 };
    await db.inbox.markUnavailable({ consumer: '', messageType: 'order.placed' }, outage);
    expect((await diagnosis(id)).obstacle).toMatchObject({ kind: 'no-handler', reason: named });
  });

  it('has its messages discarded by their type, and never by --unhandled', async () => {
    await dueMessage(3_600, 3_600);
    const discard = ['discard', '--all', '--state', 'pending', '--reason', 'retired', '--yes'];
    expect((await run(...discard, '--unhandled')).stdout).toMatch(/^0 discarded\n.*use --type/);
    expect((await run(...discard, '--type', 'order.placed')).stdout).toBe('1 discarded\n');
  });
});

describe('a handler that exists', () => {
  it('is not called removed when it runs outside the deployment, and a message has just become due', async () => {
    const id = await dueMessage(-3_600, 30);
    expect(await diagnosis(id, removed)).toMatchObject({ findings: [], obstacle: null });
  });

  it('is not called removed when it is down', async () => {
    const { findings, obstacle } = await diagnosis(await dueMessage(400, 400), deployed);
    expect(findings).toMatchObject([
      { what: expect.stringContaining('is deployed, but is not being invoked') },
    ]);
    expect(JSON.stringify([findings, obstacle])).not.toMatch(/removed|discard/);
  });

  it.each([
    ['asleep until a new message wakes it', 0, 3_600],
    ['behind', 200, 10],
  ])('is not missed when it is %s', async (_, age, silence) => {
    expect(await diagnosis(await dueMessage(age, silence))).toEqual({ findings: [], obstacle: null });
  });

  it('is not missed while its type is paused, although it records no poll then', async () => {
    const id = await dueMessage(3_600, 3_600);
    await operate(db.operations, { command: 'pause', messageType: 'order.placed', by: 'Ada', reason: 'x' });
    expect((await diagnosis(id)).findings).toMatchObject([
      { what: expect.stringContaining('paused by Ada') },
    ]);
    const telemetry = recorder();
    await maintain(db.maintenance, { deadline: Deadline.in(30_000), telemetry });
    expect(telemetry.counts.UnhandledTypes).toBe(0);
  });

  it('is not missed while it works on another message, also in another deployment', async () => {
    await dueMessage(200, 200);
    await poll();
    await db.update('inboxLanes', { last_claim_at_utc: secondsFromNow(-200) });
    const id = await db.insert('inbox', {
      message_type: 'order.placed',
      created_at_utc: secondsFromNow(-200),
    });
    expect(await diagnosis(id, removed)).toEqual({ findings: [], obstacle: null });
  });
});

describe('a lane without a backlog', () => {
  it('shows what it processed in the last five minutes', async () => {
    await poll();
    const processed = (seconds: number) => ({
      message_type: 'order.placed',
      state: 2,
      processed_at_utc: secondsFromNow(-seconds),
    });
    await db.insertMany('inbox', [processed(1), processed(2), processed(400)]);
    expect((await run('status')).stdout).toContain(' 2 processed in 5 min');
    await db.insertMany('inbox', Array(1_000).fill(processed(1)));
    expect((await run('status')).stdout).toContain(' 1,002 processed in 5 min');
  });

  it('is not taken for a typo if it has a worker', async () => {
    await poll();
    const pause = ['pause', '--type', 'order.placed', '--reason', 'x'];
    expect((await run(...pause)).stdout).toBe('inbox order.placed is paused until you resume it\n');
    expect((await run(...pause, '--json')).json()).toMatchObject({ empty: true });
  });

  it('is not listed if it is that of unreadable records', async () => {
    await poll(UNREADABLE_TYPE);
    expect((await run('status')).stdout).not.toContain(UNREADABLE_TYPE);
    await db.inbox.ingest([inboxRow({ messageType: UNREADABLE_TYPE, failedReason: 'Not JSON' })]);
    expect((await run('status')).stdout).toContain(UNREADABLE_TYPE);
  });
});
