import type { AdminEngine } from '../../../shared/engines/common/admin.ts';
import type { Engine } from '../../../shared/lambda/runtime/engine.ts';
import { LONG_MS } from '../patience.ts';
import { engine } from './engine.ts';
import type { TestTx } from './test-engine.ts';

interface Layer {
  readonly functions: Engine<TestTx>;
  readonly admin: AdminEngine;
}

async function onPostgres(): Promise<Layer> {
  const { postgres } = await import('../../../shared/lambda/postgres/engine.ts');
  const { postgresAdmin } = await import('../../../shared/engines/postgres/admin.ts');
  return { functions: postgres, admin: postgresAdmin };
}

async function onSqlServer(): Promise<Layer> {
  const { sqlServer } = await import('../../../shared/lambda/sqlserver/engine.ts');
  const { sqlServerAdmin } = await import('../../../shared/engines/sqlserver/admin.ts');
  return { functions: sqlServer, admin: sqlServerAdmin };
}

const layer = engine.name === 'sqlserver' ? await onSqlServer() : await onPostgres();

/** On a busy machine, a login can take longer than the default allows. */
const patient = { connectTimeoutMs: LONG_MS };

/** The engine as functions take it: `inboxHandlerFor(lambdaEngine)` and its like. */
export const lambdaEngine: Engine<TestTx> = {
  ...layer.functions,
  connect: (settings, pool) => layer.functions.connect(settings, { ...patient, ...pool }),
};
/**
 * For tests whose database stays up. After a handler has thrown, a store gives the database 5 s to answer, by a timer
 * that `stopClock` does not stop. This one does not ask.
 */
export const reachableEngine: Engine<TestTx> = {
  ...lambdaEngine,
  connect(settings, pool) {
    const connections = lambdaEngine.connect(settings, pool);
    return { ...connections, inbox: { ...connections.inbox, reachable: async () => true } };
  },
};
/** The engine as `maintainFor` and `migrateFor` take it. */
export const adminEngine: AdminEngine = {
  ...layer.admin,
  connect: (settings, tables, pool) => layer.admin.connect(settings, tables, { ...patient, ...pool }),
};
