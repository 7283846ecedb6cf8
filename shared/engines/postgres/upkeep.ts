import type { TableOptions } from '../../core/tables.ts';
import type { Upkeep, UpkeepEngine } from '../common/upkeep.ts';
import { connect } from './driver/connections.ts';
import { postgresNames } from './names.ts';
import { postgresOperations } from './operations/operations.ts';
import { postgresOutboxStore } from './outbox/store.ts';
import { checkSchema } from './schema/check.ts';

/** PostgreSQL for `maintain`. */
export const postgresUpkeep: UpkeepEngine = {
  name: 'postgres',
  connect: (settings, tables, options) => upkeepOn(connect(settings, options), tables),
};

export function upkeepOn(source: ReturnType<typeof connect>, tables: TableOptions): Upkeep {
  const names = postgresNames(tables);
  return {
    ...postgresOperations({ source, tables, leases: postgresOutboxStore(source, names) }),
    check: () => checkSchema(source, names),
    end: () => source.end(),
  };
}
