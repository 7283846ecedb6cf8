import { defined } from '../../shared/core/input.ts';
import type { Admin } from '../../shared/engines/common/admin.ts';
import type { Service } from './database.ts';

/** Opens one connection to a service's tables, as the command line does. The caller must end it. */
export async function connectAdmin(url: string, service: Service | undefined): Promise<Admin> {
  const engine = /^\s*(?:sqlserver|mssql)\b/i.test(url)
    ? (await import('../../shared/engines/sqlserver/admin.ts')).sqlServerAdmin
    : (await import('../../shared/engines/postgres/admin.ts')).postgresAdmin;
  const { schema, outboxTable, inboxTable } = service ?? {};
  return engine.connect({ url }, defined({ schema, outboxTable, inboxTable }), { max: 1 });
}
