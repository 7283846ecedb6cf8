/**
 * On SQL Server, TypeORM builds days and times in the process's zone, and makes its own pool send them so. `tx` sends
 * them in UTC. It cannot follow TypeORM, because that would shift the instants that earlier releases have stored.
 */
import { ConfigurationError } from '../core/errors.ts';

/** Public members of a `DataSource`. `TypeOrmDataSource` does not ask for them, so a stand-in may lack them. */
interface Described {
  readonly options?: { readonly type: string; readonly options?: { readonly useUTC?: boolean } };
  readonly entityMetadatas?: readonly { readonly columns: readonly { readonly type: unknown }[] }[];
}

const OTHER_ZONE =
  "On SQL Server, tx sends and reads dates in UTC, but TypeORM converts them in this process's time zone. So a date column could be off by a day, and a time column by hours. Run the process with TZ=UTC, as Lambda does. If TypeORM's own pool has stored datetime values in local time, convert those to UTC first.";

/** Throws if an entity's days or times would differ between `tx` and the data source's own pool. */
export function refuseOtherZone(dataSource: object): void {
  const { options, entityMetadatas = [] } = dataSource as Described;
  if (options?.type !== 'mssql' || options.options?.useUTC || runsInUtc()) return;
  const columns = entityMetadatas.flatMap((entity) => entity.columns);
  if (columns.some(({ type }) => type === 'date' || type === 'time'))
    throw new ConfigurationError(OTHER_ZONE);
}

/** London agrees with UTC only in winter, so this looks at January and July. */
function runsInUtc(): boolean {
  const year = new Date().getFullYear();
  return [0, 6].every((month) => new Date(year, month).getTimezoneOffset() === 0);
}
