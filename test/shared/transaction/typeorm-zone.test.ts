import { type ColumnType, DataSource, EntitySchema } from 'typeorm';
import { expect, onTestFinished, test, vi } from 'vitest';
import { transactionClient } from '../../../shared/engines/sqlserver/driver/tx/client.ts';
import { TransactionScope } from '../../../shared/transaction/scope.ts';
import { hang } from '../../support/clock.ts';
import { watchWarnings } from '../../support/warnings.ts';

/** What a new process warns of, if it makes two managers for an entity with this column. */
async function warningsIn(zone: string, column: { type: ColumnType; utc?: boolean }, options = {}) {
  vi.stubEnv('TZ', zone);
  onTestFinished(() => void vi.unstubAllEnvs());
  vi.resetModules();
  const { typeOrmManager } = await import('../../../shared/transaction/typeorm.ts');
  const warnings = watchWarnings();
  const columns = { id: { type: 'int', primary: true }, due: column } as const;
  const entities = [new EntitySchema({ name: 'invoices', columns })];
  const source = new DataSource({ type: 'mssql', entities, ...options });
  const { tx } = transactionClient(new TransactionScope(hang));
  await typeOrmManager(source, tx);
  await typeOrmManager(source, tx);
  return warnings();
}

test.each([
  ['Europe/Berlin', { type: 'date' }],
  ['America/New_York', { type: 'time' }],
  // It differs from UTC only in summer.
  ['Europe/London', { type: 'date' }],
  // TypeORM still sends such a day as local midnight.
  ['Asia/Tokyo', { type: 'date', utc: true }],
] as const)('TypeORM on SQL Server warns once in %s of a column %j', async (zone, column) => {
  expect(await warningsIn(zone, column)).toEqual([expect.stringContaining('TZ=UTC')]);
});

test.each([
  ['in UTC', 'UTC', 'date', {}],
  ['of an instant', 'Europe/Berlin', 'datetime2', {}],
  ['if its own pool uses UTC too', 'Europe/Berlin', 'date', { options: { useUTC: true } }],
  ['on PostgreSQL', 'Europe/Berlin', 'date', { type: 'postgres' }],
] as const)('TypeORM gets no warning %s', async (_, zone, type, options) => {
  expect(await warningsIn(zone, { type }, options)).toEqual([]);
});
