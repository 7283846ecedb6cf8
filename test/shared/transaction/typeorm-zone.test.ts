import { type ColumnType, DataSource, EntitySchema } from 'typeorm';
import { expect, onTestFinished, test, vi } from 'vitest';
import { transactionClient } from '../../../shared/engines/sqlserver/driver/tx/client.ts';
import { TransactionScope } from '../../../shared/transaction/scope.ts';
import { typeOrmManager } from '../../../shared/transaction/typeorm.ts';
import { hang } from '../../support/clock.ts';

/** Makes a manager for an entity with this column. */
function managerIn(zone: string, column: { type: ColumnType; utc?: boolean }, options = {}) {
  vi.stubEnv('TZ', zone);
  onTestFinished(() => void vi.unstubAllEnvs());
  const columns = { id: { type: 'int', primary: true }, due: column } as const;
  const entities = [new EntitySchema({ name: 'invoices', columns })];
  const source = new DataSource({ type: 'mssql', entities, ...options });
  const { tx } = transactionClient(new TransactionScope(hang));
  return typeOrmManager(source, tx);
}

test.each([
  ['Europe/Berlin', { type: 'date' }],
  ['America/New_York', { type: 'time' }],
  // It differs from UTC only in summer.
  ['Europe/London', { type: 'date' }],
  // TypeORM still sends such a day as local midnight.
  ['Asia/Tokyo', { type: 'date', utc: true }],
] as const)('TypeORM on SQL Server is refused in %s with a column %j', async (zone, column) => {
  await expect(managerIn(zone, column)).rejects.toThrow('TZ=UTC');
});

test.each([
  ['in UTC', 'UTC', 'date', {}],
  ['with an instant', 'Europe/Berlin', 'datetime2', {}],
  ['if its own pool uses UTC too', 'Europe/Berlin', 'date', { options: { useUTC: true } }],
  ['on PostgreSQL', 'Europe/Berlin', 'date', { type: 'postgres' }],
] as const)('TypeORM works %s', async (_, zone, type, options) => {
  await expect(managerIn(zone, { type }, options)).resolves.toBeDefined();
});
