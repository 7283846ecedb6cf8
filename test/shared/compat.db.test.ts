import { afterAll, beforeEach, describe, expect, it } from 'vitest';
import { withOldRequests } from '../../shared/compat/operations.ts';
import * as postgres from '../../shared/engines/postgres/index.ts';
import * as sqlserver from '../../shared/engines/sqlserver/index.ts';
import { LeaseLost, RelayboxError } from '../../shared/index.ts';
import { maintainFor } from '../../shared/lambda/functions/maintain.ts';
import { closeConnections } from '../../shared/lambda/runtime/connections.ts';
import { readSettings } from '../../shared/lambda/settings/environment.ts';
import { mustLease, outboxRow } from '../../shared/store-suite/outbox/harness.ts';
import { memoryOutbox, outboxStoreContract } from '../../shared/testing/index.ts';
import { cli } from '../support/cli.ts';
import { engine } from '../support/engine/engine.ts';
import { adminEngine } from '../support/engine/lambda.ts';
import { failedColumns, operatingOn } from '../support/engine/operations.ts';
import { daysAgo } from '../support/engine/values.ts';
import { watchWarnings } from '../support/warnings.ts';

const db = await engine.createDatabase();
const onPostgres = adminEngine.name === 'postgres' ? postgres.connect({ url: db.url }) : undefined;
const onSqlServer = onPostgres ? undefined : sqlserver.connect({ url: db.url });
afterAll(async () => {
  await Promise.all([closeConnections(), onPostgres?.end(), onSqlServer?.end()]);
  await db.drop();
});
beforeEach(() => db.clear());

const { row, outboxRow: stored } = operatingOn(db);

describe.each([
  [
    'the engine’s',
    async () =>
      onSqlServer ? sqlserver.sqlServerOutboxStore(onSqlServer) : postgres.postgresOutboxStore(onPostgres),
  ],
  ['the in-memory', async () => (await memoryOutbox()).store],
])('%s outbox store', (_, open) => {
  it('answers the methods of 0.1.0', async () => {
    const store = await open();
    const [due, delayed] = [outboxRow(), outboxRow({ destination: 'later', delaySeconds: 600 })];
    await store.add([due, delayed]);
    expect(await store.dueLanes()).toEqual([{ destination: 'orders', state: 'ready' }]);
    expect(await store.secondsToNextDue()).toBeGreaterThan(300);

    const lease = await mustLease(store);
    expect(await store.bucketsOf([due.id, outboxRow().id])).toEqual([
      { id: due.id, destination: 'orders', bucket: lease.buckets[0] },
    ]);
    await store.release(lease);

    const outage = { destination: 'orders', reason: 'down', pauseSeconds: 200, tried: [] };
    expect([await store.openLane(outage), await store.openLane(outage)]).toEqual([true, false]);
    expect(await store.dueLanes()).toEqual([]);
    expect(await store.secondsToNextDue()).toBeLessThanOrEqual(200);
  });
});

it('relaybox/testing runs the store suite, and knows a fault by its old name', async () => {
  const caseFor = (...faults: 'duplicate add answers added'[]) =>
    outboxStoreContract(() => memoryOutbox(faults)).find(({ name }) => name.includes('an existing id'));
  await expect(caseFor()?.run()).resolves.toBeUndefined();
  await expect(caseFor('duplicate add answers added')?.run()).rejects.toMatchObject({
    code: 'ERR_ASSERTION',
  });
});

it('LeaseLost is one of our errors', () => {
  expect(new LeaseLost('lost')).toBeInstanceOf(RelayboxError);
  expect(new LeaseLost('lost')).toMatchObject({ name: 'LeaseLost', code: 'RELAYBOX_LEASE_LOST' });
});

describe('past the inbox’s retention', () => {
  const old = () => row(failedColumns({ created_at_utc: daysAgo(40) }));

  it('--yes requeues and purges, with a warning', async () => {
    const id = await old();
    for (const args of [
      ['requeue', id],
      ['purge', 'inbox', '--older-than', '3'],
    ]) {
      expect(await cli([...args, '--yes', '--url', db.url])).toMatchObject({
        code: 0,
        stderr: expect.stringMatching(/^Warning/m),
      });
    }
    expect((await stored(id)).state).toBe(0);
  });

  it('the maintain function runs a request of 0.1.0, and refuses a signed one without consent', async () => {
    const warnings = watchWarnings();
    const maintain = withOldRequests(
      maintainFor(adminEngine)({ settings: readSettings({ RELAYBOX_DATABASE_URL: db.url }) }),
    );
    const request = { command: 'requeue', ids: [await old()] };
    expect(await maintain({ ...request, by: 'Ada' })).toMatchObject({ refused: [{ mayDuplicate: true }] });
    expect(await maintain(request)).toMatchObject({ changed: [{ id: request.ids[0] }] });
    expect(await maintain({ command: 'purge', from: 'inbox', olderThanDays: 3 })).toMatchObject({
      olderThanDays: 3,
    });
    expect(warnings()).toHaveLength(2);
    expect(await maintain({ command: 'status' })).toMatchObject({ lanes: [{ held: { count: 0 } }] });
  });
});
