import type { TableOptions } from '../../core/tables.ts';
import { leasesOf } from '../../outbox/store/on-engine.ts';
import type { Upkeep, UpkeepEngine } from '../common/upkeep.ts';
import { connect } from './driver/connections.ts';
import { postgresNames } from './names.ts';
import { postgresOperations } from './operations/operations.ts';
import { Floors } from './outbox/floors.ts';
import { outboxLanes } from './outbox/lanes.ts';
import { checkSchema } from './schema/check.ts';

/** PostgreSQL for `maintain`. */
export const postgresUpkeep: UpkeepEngine = {
  name: 'postgres',
  connect: (settings, tables, options) => upkeepOn(connect(settings, options), tables),
};

export function upkeepOn(source: ReturnType<typeof connect>, tables: TableOptions): Upkeep {
  const names = postgresNames(tables);
  const leases = leasesOf(outboxLanes(source, names, new Floors(source, names)));
  return {
    ...postgresOperations({ source, tables, leases }),
    check: () => checkSchema(source, names),
    end: () => source.end(),
  };
}
