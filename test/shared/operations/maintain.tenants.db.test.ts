import { randomUUID } from 'node:crypto';
import { afterAll, beforeEach, expect, it } from 'vitest';
import { Deadline } from '../../../shared/core/deadline.ts';
import { digestOf } from '../../../shared/engines/sqlserver/digest.ts';
import type { IdleTenants } from '../../../shared/operations/changing/repairs.ts';
import { maintain } from '../../../shared/operations/maintain.ts';
import { pageKeys } from '../../../shared/operations/port/walk.ts';
import { engine } from '../../support/engine/engine.ts';
import { secondsFromNow } from '../../support/engine/values.ts';
import { inboxRow } from '../../support/inbox-rows.ts';
import { LONG_MS } from '../../support/patience.ts';
import { recorder } from '../../support/recorder.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());
beforeEach(() => db.clear());

const onPostgres = engine.name === 'postgres';
const idleTenants = await statementsOfEngine();
const HOUR = 3_600;
const left = async () => (await db.rows('tenants')).map(({ tenant }) => tenant);
const forget = () => db.maintenance.forgetTenants(Deadline.in(LONG_MS));

/** The two steps of `forgetTenants`, on a connection of their own. */
async function statementsOfEngine(): Promise<IdleTenants> {
  if (onPostgres) {
    const { connect, postgresNames } = await import('../../../shared/engines/postgres/index.ts');
    const { runnerOn } = await import('../../../shared/engines/postgres/operations/runner.ts');
    const own = await import('../../../shared/engines/postgres/operations/idle-tenants.ts');
    const database = connect({ url: db.url }, { max: 1 });
    afterAll(() => database.end());
    return own.idleTenants(runnerOn(database, postgresNames()));
  }
  const { connect, sqlServerNames } = await import('../../../shared/engines/sqlserver/index.ts');
  const own = await import('../../../shared/engines/sqlserver/operations/idle-tenants.ts');
  const database = connect({ url: db.url }, { max: 1 });
  afterAll(() => database.end());
  return own.idleTenants(database, sqlServerNames());
}

async function cycle() {
  const report = await maintain(db.maintenance, { deadline: Deadline.in(LONG_MS), telemetry: recorder() });
  expect(report.failed).toEqual({});
  return report;
}

interface Lease {
  readonly id: string;
  readonly token: string;
}

/** Gives each tenant a row that lists these leases. */
async function addTenants(tenants: readonly string[], leases: readonly Lease[] = []): Promise<void> {
  await db.sql(
    {
      postgres: `INSERT INTO ${db.tables.tenants} (consumer, message_type, tenant, running_ids, running_tokens)
        SELECT '', 'order.placed', unnest($1::text[]), $2, $3`,
      sqlserver: `INSERT INTO ${db.tables.tenants} ([LaneDigest], [Tenant], [Running])
        SELECT @p1, [value], NULLIF(@p3, N'[]') FROM OPENJSON(@p2)`,
    },
    onPostgres
      ? [tenants, leases.map(({ id }) => id), leases.map(({ token }) => token)]
      : [digestOf('', 'order.placed'), JSON.stringify(tenants), JSON.stringify(leases)],
  );
}

async function leased(more = {}): Promise<Lease> {
  const token = randomUUID();
  const columns = { state: 1, lock_token: token, locked_until_utc: secondsFromNow(HOUR), ...more };
  return { id: await db.insert('inbox', columns), token };
}

it("a key that 0.20.0 has moved on gets its head's tenant", async () => {
  await db.inbox.ingest(['a', undefined, 'c'].map((tenant, n) => inboxRow({ partitionKey: `${n}`, tenant })));
  await db.update('keys', { tenant: null }, { partition_key: '0' });
  await db.update('keys', { tenant: 'C' }, { partition_key: ['1', '2'] });
  expect([await cycle(), await cycle()]).toMatchObject([{ repairedKeys: 3 }, { repairedKeys: 0 }]);
  expect((await db.rows('keys')).map(({ tenant }) => tenant)).toEqual(['a', null, 'c']);
});

it("a tenant's row goes once it has neither a hold nor a live lease, and that is no repair", async () => {
  await addTenants(['held', 'hold has ended', 'never held']);
  await db.update('tenants', { held_until_utc: secondsFromNow(HOUR) }, { tenant: 'held' });
  await db.update('tenants', { held_until_utc: secondsFromNow(-1) }, { tenant: 'hold has ended' });
  const dead = [
    await leased({ locked_until_utc: secondsFromNow(-1) }),
    await leased({ state: 2, processed_at_utc: secondsFromNow(0) }),
    { ...(await leased()), token: randomUUID() },
    { id: randomUUID(), token: randomUUID() },
  ];
  await addTenants(['leases have ended'], dead);
  await addTenants(['running'], [...dead, await leased()]);
  expect(await cycle()).toMatchObject({ repairedKeys: 0 });
  expect(await left()).toEqual(['held', 'running']);
});

it('a locked row is skipped, and goes in a later cycle', async () => {
  await addTenants(['free', 'locked']);
  const lock = await db.hold('tenants', { tenant: 'locked' });
  await forget().finally(() => lock.release());
  expect(await left()).toEqual(['locked']);
  await forget();
  expect(await left()).toEqual([]);
});

it('a cycle goes through the rows a page at a time, also past a page that is held', async () => {
  const names = (prefix: string) => Array.from({ length: pageKeys }, (_, n) => `${prefix}${n}`);
  await addTenants(names('a'));
  await db.update('tenants', { held_until_utc: secondsFromNow(HOUR) });
  await addTenants([...names('b'), 'c']);
  expect([await forget(), await db.count('tenants')]).toEqual([pageKeys + 1, pageKeys]);
});

it('a row stays if it has admitted a lease since it was found idle', async () => {
  await addTenants(['a']);
  const found = await idleTenants.page(idleTenants.columns.map(() => ''));
  expect(found.map((row) => row.flag('idle'))).toEqual([true]);
  await db.clear('tenants');
  await addTenants(['a'], [await leased()]);
  expect([await idleTenants.remove(found), await left()]).toEqual([0, ['a']]);
});
