import { closeConnections } from '../../shared/lambda/runtime/connections.ts';
import { engine } from '../support/engine/engine.ts';
import type { EngineDatabase } from '../support/engine/test-engine.ts';
import { Gate } from './gate.ts';
import { DESTINATION } from './rows.ts';

/** A database, with a gate for each of two instances. Schedules take turns on it, and keep its connections open. */
export interface Stage {
  readonly db: EngineDatabase;
  readonly gates: readonly [Gate, Gate];
}

const stages: Stage[] = [];
const free: Stage[] = [];

/** Lends a stage. Tests that run at the same time get one each. */
export async function onStage<Result>(work: (stage: Stage) => Promise<Result>): Promise<Result> {
  const stage = free.pop() ?? (await build());
  const result = await work(stage);
  // After an error, its operations may still be running.
  free.push(stage);
  return result;
}

export async function dropStages(): Promise<void> {
  await closeConnections();
  for (const { db, gates } of stages.splice(0)) {
    for (const gate of gates) await gate.end();
    await db.drop();
  }
}

async function build(): Promise<Stage> {
  const db = await engine.createDatabase();
  const stage = { db, gates: [await Gate.before(db.url), await Gate.before(db.url)] } as const;
  stages.push(stage);
  // The application's row, which its requests and its handlers share.
  await db.sql({
    postgres: 'CREATE TABLE orders AS SELECT 0 AS version',
    sqlserver: 'SELECT 0 AS [Version] INTO dbo.Orders',
  });
  // The first lease creates the buckets' rows, in statements that later ones do not need.
  const lease = await db.outbox.lease({ destination: DESTINATION, limit: 1, leaseMs: 1, buckets: [0] });
  if (lease) await db.outbox.release(lease);
  return stage;
}
