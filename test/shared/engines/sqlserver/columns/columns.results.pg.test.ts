/**
 * Shared readers take a missing column for null. Other tests prove them on PostgreSQL, so SQL Server's statements must
 * return the same columns. PostgreSQL describes its own results, and `Batch` those of SQL Server.
 */
import pg from 'pg';
import { afterAll, expect, test, vi } from 'vitest';
import { connect } from '../../../../../shared/engines/postgres/driver/connections.ts';
import * as postgresClaims from '../../../../../shared/engines/postgres/inbox/claim.ts';
import * as postgresLanes from '../../../../../shared/engines/postgres/inbox/lanes.ts';
import * as postgresSurvey from '../../../../../shared/engines/postgres/inbox/survey.ts';
import { postgresNames } from '../../../../../shared/engines/postgres/names.ts';
import * as postgresRepairs from '../../../../../shared/engines/postgres/operations/maintenance.ts';
import { postgresOperations } from '../../../../../shared/engines/postgres/operations/operations.ts';
import { runnerOn } from '../../../../../shared/engines/postgres/operations/runner.ts';
import { postgresOutboxStore } from '../../../../../shared/engines/postgres/outbox/store.ts';
import * as sqlServerClaims from '../../../../../shared/engines/sqlserver/inbox/claim.ts';
import * as sqlServerLanes from '../../../../../shared/engines/sqlserver/inbox/lanes.ts';
import * as sqlServerSurvey from '../../../../../shared/engines/sqlserver/inbox/survey.ts';
import * as sqlServerRepairs from '../../../../../shared/engines/sqlserver/operations/maintenance.ts';
import { sqlServerOperations } from '../../../../../shared/engines/sqlserver/operations/operations.ts';
import { sqlServerOutboxStore } from '../../../../../shared/engines/sqlserver/outbox/store.ts';
import { createMigratedDatabase } from '../../../../support/migrated.ts';
import { recording } from '../../../../support/sqlserver-inbox-statements.ts';
import { names, type Sent } from '../../../../support/sqlserver-statements.ts';
import { calls, type Ports, withoutRows } from './calls.ts';
import { batchOf, selectedOnly } from './recorded.ts';

/** The columns that only one engine returns, by the calls that return them. Only that engine needs them. */
const differences: readonly { calls: RegExp; postgres?: string[]; sqlServer?: string[] }[] = [
  { calls: /^outbox\.survey/, postgres: ['floored', 'has_work', 'wrong_floor'] },
  // SQL Server's `bytes` are counted in JavaScript. Only its scan can overtake, and `count` comes from parking that row.
  { calls: /^outbox\.read/, postgres: ['bytes'], sqlServer: ['count', 'overtakes'] },
  // Only PostgreSQL's claims say whether the other kind of message is due.
  { calls: /^inbox\.claim(?:Unkeyed|Heads)/, postgres: ['only_kind'] },
  // Each engine has one box whose Failed messages it must search for.
  { calls: /^operations\.traffic\.ended, outbox/, postgres: ['count'] },
  { calls: /^operations\.traffic\.ended, inbox/, sqlServer: ['count'] },
  // `ended` tells apart the rows of one id in PostgreSQL's archive.
  { calls: /^operations\.erasures\.(?:read|find)/, postgres: ['ended'] },
  { calls: /^operations\.erasures\.keys/, sqlServer: ['digest'] },
  { calls: /^operations\.(?:outbox\.re|replays\.outbox)/, sqlServer: ['partition_key'] },
  { calls: /^operations\.inbox\.runNow/, sqlServer: ['due'] },
  { calls: /^operations\.(?:inbox\.(?!locate)|replays\.inbox)/, sqlServer: ['due', 'head_type'] },
  {
    calls: /^repairs\.(?:keys|heads)/,
    postgres: ['consumer', 'partition_key', 'source'],
    sqlServer: ['key'],
  },
  { calls: /^repairs\.tenants/, postgres: ['consumer', 'message_type'], sqlServer: ['lane'] },
];

const db = await createMigratedDatabase();
const database = connect({ url: db.url }, { max: 1 });
afterAll(() => database.end().then(db.drop));

const usual = postgresNames();
const postgres: Ports = {
  ...postgresOperations({ source: database, leases: postgresOutboxStore(database) }),
  repairs: postgresRepairs.repairsOf(runnerOn(database, usual)),
  outbox: postgresOutboxStore(database),
  inbox: {
    claimUnkeyed: (query) => postgresClaims.claimUnkeyed(database, usual, query),
    claimHeads: (query, keys) => postgresClaims.claimHeads(database, usual, query, keys),
    claimFollowers: (query) => postgresClaims.claimFollowers(database, usual, query),
    takeProbe: (lane, holdMs) => postgresLanes.takeProbe(database, usual, lane, holdMs),
    ...postgresSurvey.surveyStatements(database, usual),
  },
};
// The first command also checks who owns the tables.
await postgres.operations.vitals();

async function onPostgres(call: (ports: Ports) => Promise<unknown>): Promise<string[]> {
  using described = vi.spyOn(pg.Result.prototype, 'addFields');
  await call(postgres);
  return described.mock.calls.flatMap(([fields]) => fields.map(({ name }) => name));
}

async function onSqlServer(call: (ports: Ports) => Promise<unknown>): Promise<string[]> {
  const sent: Sent[] = [];
  const source = recording(() => '', sent, [], selectedOnly());
  await call({
    ...sqlServerOperations({ source, tables: names.plain, leases: sqlServerOutboxStore(source, names) }),
    repairs: sqlServerRepairs.repairsOf(source, names),
    outbox: sqlServerOutboxStore(source, names),
    inbox: {
      claimUnkeyed: (query) => sqlServerClaims.claimUnkeyed(source, names, query),
      claimHeads: (query, keys) => sqlServerClaims.claimHeads(source, names, query, keys),
      claimFollowers: (query) => sqlServerClaims.claimFollowers(source, names, query),
      takeProbe: (lane, holdMs) => sqlServerLanes.takeProbe(source, names, lane, holdMs),
      ...sqlServerSurvey.surveyStatements(source, names),
    },
  });
  return sent.flatMap(({ text }) => batchOf(text).results.flat());
}

test.each(Object.entries(calls))('both engines return the same columns for %s', async (name, call) => {
  const [first, second] = [new Set(await onPostgres(call)), new Set(await onSqlServer(call))];
  const only = {
    postgres: [...first.difference(second)].sort(),
    sqlServer: [...second.difference(first)].sort(),
  };
  const known = differences.find((difference) => difference.calls.test(name));
  expect(only, 'Columns that only one engine returns').toEqual({
    postgres: known?.postgres ?? [],
    sqlServer: known?.sqlServer ?? [],
  });
  expect(first.size).toBeGreaterThan(0);
});

test('each method of the operators’ port is compared', () => {
  const methods = (port: object, path: string): string[] =>
    Object.entries(port).flatMap(([key, value]) => {
      if (withoutRows.includes(`${path}.${key}`)) return [];
      return typeof value === 'function' ? `${path}.${key}` : methods(value, `${path}.${key}`);
    });
  const compared = Object.keys(calls).map((name) => name.split(',')[0]);
  const all = [...methods(postgres.operations, 'operations'), ...methods(postgres.repairs, 'repairs')];
  expect(
    all.filter((method) => !compared.includes(method)),
    'Add these to calls.ts',
  ).toEqual([]);
});
