import type { Sent } from '../../../../support/sqlserver-statements.ts';
import { locksOf, printed, type Schema } from './locks.ts';
import type { Actor } from './rules.ts';

const claims = /^(?:due|lease|read|claim|seconds|hold|walk|admit|park|survey|sample|probe$|second consumer)/;
const operators =
  /^(?:status|failed|list|find$|groups|pause|show|trace|requeue|replay|discard|erase|purge|doctor|health|orphans|keys|tenants|traffic|normalise)/;

/** Groups recorded batches into transactions, and drops those that repeat an earlier one's locks. */
export function actorsOf(sent: readonly Sent[], schema: Schema): Actor[] {
  const actors = new Map<string, Actor>();
  for (const batches of Map.groupBy(sent, (one) => one.transaction ?? one).values()) {
    const name = batches[0]?.by ?? '';
    const text = batches.map((batch) => batch.text).join(';');
    const all = locksOf(text, batches[0]?.transaction !== undefined, schema);
    for (const locks of Map.groupBy(all, (lock) => lock.transaction).values()) {
      const actor = { name, role: roleOf(name), locks };
      const key = [actor.role, name === 'read', ...new Set(locks.map(printed))].join();
      if (!actors.has(key)) actors.set(key, actor);
    }
  }
  return [...actors.values()];
}

function roleOf(name: string): Actor['role'] {
  if (claims.test(name)) return 'claim';
  return operators.test(name) ? 'operator' : 'worker';
}

/** The table of locks: a paragraph per transaction. Operators' reports keep no locks, and are left out. */
export function table(actors: readonly Actor[]): string {
  const paragraphs = actors
    .filter(({ role, locks }) => role !== 'operator' || locks.some(({ until }) => until !== 'read'))
    .map(({ name, locks }) =>
      [...new Set(locks.map(printed))]
        .map((line, at) => `${(at === 0 ? name : '').padEnd(23)} ${line}`)
        .join('\n'),
    );
  return `${'transaction'.padEnd(23)} mode, resource      rows      until     see locks.ts\n${paragraphs.join('\n')}\n`;
}
