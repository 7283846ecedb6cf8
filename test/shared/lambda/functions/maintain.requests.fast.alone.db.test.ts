import { afterAll, afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { maintainFor } from '../../../../shared/lambda/functions/maintain.ts';
import { closeConnections } from '../../../../shared/lambda/runtime/connections.ts';
import { readSettings } from '../../../../shared/lambda/settings/environment.ts';
import { WaitLimit } from '../../../../shared/operations/port/wait-limit.ts';
import { engine } from '../../../support/engine/engine.ts';
import { adminEngine } from '../../../support/engine/lambda.ts';
import { failedColumns } from '../../../support/engine/operations.ts';
import { namesOf, replayingOn, signed } from '../../../support/engine/replaying.ts';
import { daysAgo } from '../../../support/engine/values.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());
beforeEach(() => db.clear());
afterEach(async () => {
  vi.unstubAllEnvs();
  await closeConnections();
});

const maintain = (env = {}) =>
  maintainFor(adminEngine)({ settings: readSettings({ RELAYBOX_DATABASE_URL: db.url, ...env }) });

/** The audit lines that this test writes to stdout. */
function watchAudit() {
  const spy = vi.spyOn(process.stdout, 'write').mockImplementation(() => true);
  onTestFinished(() => spy.mockRestore());
  return () =>
    spy.mock.calls
      .map(([line]) => String(line))
      .filter((line) => line.includes('Operator action'))
      .map((line) => JSON.parse(line));
}

it.for([
  ['POWERTOOLS_LOG_LEVEL', 'SILENT', 'INFO'],
  ['AWS_LAMBDA_LOG_LEVEL', 'DEBUG', 'INFO'],
  ['AWS_LAMBDA_LOG_LEVEL', 'WARN', 'WARN'],
  ['AWS_LAMBDA_LOG_LEVEL', 'FATAL', 'FATAL'],
] as const)('with %s=%s, the audit line is written as %s', async ([variable, value, level]) => {
  vi.stubEnv(variable, value);
  const audit = watchAudit();
  const ids = await replayingOn(db, 'inbox').processed(['0']);
  await maintain()({ command: 'erase', ids, ...signed }, { awsRequestId: 'request-1' });
  expect(audit()).toMatchObject([
    { level, command: 'erase', ...signed, changed: 1, function_request_id: 'request-1' },
  ]);
});

it('records what retention discards, at every log level', async () => {
  vi.stubEnv('POWERTOOLS_LOG_LEVEL', 'SILENT');
  const audit = watchAudit();
  await db.insert('outbox', failedColumns({ processed_at_utc: daysAgo(9) }));
  await maintain({ RELAYBOX_FAILED_RETENTION_DAYS: '5' })({ sweep: true });
  expect(audit()).toMatchObject([{ command: 'discard', by: 'retention', changed: 1 }]);
});

it('ends a wait that is longer than its timeout, and says what it changed and left', async () => {
  const audit = watchAudit();
  await replayingOn(db, 'outbox').processed(namesOf([''], 40));
  const buckets = Array.from({ length: 32 }, (_, at) => 2 * at);
  await db.outbox.lease({ destination: 'orders', buckets, limit: 32, leaseMs: 900_000 });
  const request = { command: 'replay', all: true, destination: 'orders', ...signed, waitSeconds: 600 };
  const answer = await maintain()(request, { getRemainingTimeInMillis: () => 20_000 });
  const changed = await db.count('outbox', { state: 0 });
  expect(answer).toMatchObject({ changed: { length: changed }, refused: { length: 40 - changed } });
  expect(JSON.stringify(answer)).toContain('ran out of time while waiting for a relay');
  expect(audit()).toMatchObject([{ changed, refused: 40 - changed }]);
});

it.for([
  ['replay', 2],
  ['requeue', 3],
] as const)(
  '%s stops after one batch of the inbox if time is up, and lists the rest',
  async ([command, state]) => {
    const over = vi.spyOn(WaitLimit.prototype, 'isOver', 'get').mockReturnValue(true);
    onTestFinished(() => over.mockRestore());
    await replayingOn(db, 'inbox').processed(namesOf([''], 203), () => ({ state, last_error: 'it threw' }));
    const answer = await maintain()({ command, all: true, messageType: 'order.placed', ...signed });
    const left = { reason: expect.stringContaining('ran out of time') };
    expect(answer).toMatchObject({ changed: { length: 200 }, refused: [left, left, left] });
    expect(await db.count('inbox', { state })).toBe(3);
  },
);
