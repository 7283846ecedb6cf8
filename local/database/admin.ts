import type { Admin } from '../../shared/engines/common/admin.ts';
import { isSqlServer, type Service, tablesOf } from './database.ts';

/** Opens one connection to a service's tables, as the command line does. The caller must end it. */
export async function connectAdmin(url: string, service: Service | undefined): Promise<Admin> {
  const engine = isSqlServer(url)
    ? (await import('../../shared/engines/sqlserver/admin.ts')).sqlServerAdmin
    : (await import('../../shared/engines/postgres/admin.ts')).postgresAdmin;
  return engine.connect({ url }, tablesOf(service), { max: 1 });
}
