/** A deployment stops when a service changes its schema. A reload goes on, so it says what stays behind. */
import { oneLine } from '../../shared/operations/wording/format.ts';
import type { LocalDatabase } from '../database/app-databases.ts';

/** One warning for each service that has left its schema for another in the same database. */
export function schemaChanges(before: readonly LocalDatabase[], after: readonly LocalDatabase[]): string[] {
  return before.flatMap(({ url, services }) => {
    const current = after.find((database) => database.url === url)?.services ?? [];
    return services.flatMap(({ source, stack, schema }) => {
      const same = current.filter((service) => service.source === source && service.stack === stack);
      if (same.length === 0 || same.some((service) => service.schema === schema)) return [];
      return `WARN ${oneLine(source)} has left the schema ${schema}, so its messages and jobs there no longer run. If its stack is deployed, undo the change, or follow docs/recipes/move-a-service.md.`;
    });
  });
}
