import type { TableOptions } from '../../core/tables.ts';
import { leasesOf } from '../../outbox/store/on-engine.ts';
import type { Upkeep, UpkeepEngine } from '../common/upkeep.ts';
import { connect } from './driver/connections.ts';
import { sqlServerNames } from './names.ts';
import { sqlServerOperations } from './operations/operations.ts';
import { outboxLanes } from './outbox/lanes.ts';
import { hinted } from './plan-hints.ts';
import { checkSchema } from './schema/check.ts';

/** SQL Server for `maintain`. */
export const sqlServerUpkeep: UpkeepEngine = {
  name: 'sqlserver',
  connect: (settings, tables, options) => upkeepOn(connect(settings, options), tables),
};

export function upkeepOn(source: ReturnType<typeof connect>, tables: TableOptions): Upkeep {
  const names = sqlServerNames(tables);
  const leases = leasesOf(outboxLanes(hinted(source, names), names));
  return {
    ...sqlServerOperations({ source, tables, leases }),
    check: () => checkSchema(source, names),
    end: () => source.end(),
  };
}
