/** Settings that last until the transaction ends. A session-level SET would leak through a pooler. */
import type { Companion } from './internals.ts';

type Settings = Readonly<Record<string, string | number>>;

export const BEGIN = 'BEGIN ISOLATION LEVEL READ COMMITTED';

/** One SET LOCAL for each setting. Values are SQL. */
export function setLocal(settings: Settings): string[] {
  return Object.entries(settings).map(([name, value]) => `SET LOCAL ${name} = ${value}`);
}

/** The same in one statement, which is cheaper, but pins an RDS Proxy. Values are expressions, and null is the default. */
export function setConfig(settings: Settings): Companion[] {
  const calls = Object.entries(settings).map(
    ([name, value]) => `pg_catalog.set_config('${name}', ${value}, true) IS NULL`,
  );
  return [{ text: `SELECT WHERE ${calls.join(' OR ')}` }];
}

function mapped(settings: Settings, change: (value: string | number) => string): Settings {
  return Object.fromEntries(Object.entries(settings).map(([name, value]) => [name, change(value)]));
}

const quote = (value: string | number): string => `'${value}'`;

/** What is sent along with a statement to change settings, and to restore them once it is planned. */
export interface Shield {
  readonly set: readonly Companion[];
  readonly reset: readonly Companion[];
}

/**
 * SET LOCAL pins no proxy, as long as it runs between BEGIN and COMMIT
 * (docs.aws.amazon.com/AmazonRDS/latest/UserGuide/rds-proxy-pinning.html).
 */
function shields(settings: Settings): { readonly direct: Shield; readonly pooled: Shield } {
  const companions = (texts: readonly string[]) => texts.map((text) => ({ text }));
  return {
    direct: { set: setConfig(mapped(settings, quote)), reset: setConfig(mapped(settings, () => 'NULL')) },
    pooled: {
      set: companions(setLocal(settings)),
      reset: companions(setLocal(mapped(settings, () => 'DEFAULT'))),
    },
  };
}

/**
 * Any user who can create a function in a schema on the path could run code as our login (CVE-2018-1058). `outbox.add`
 * runs with the application's path instead, so it names the schema of everything that it uses.
 */
const search_path = 'pg_catalog, pg_temp';

export const CATALOG_ONLY = setLocal({ search_path }).join();

export const SHIELDED = shields({ search_path });

/**
 * A queue table can grow from nothing to millions of rows between two analyses. A plan made while it was empty would
 * scan it, or sort all that another index finds. JIT is off because an unavoidable scan or sort now looks expensive.
 * Left to choose, the server would plan a statement with a bound LIMIT again on every call.
 */
export const PLANNED_ONCE = shields({
  search_path,
  enable_seqscan: 'off',
  enable_bitmapscan: 'off',
  enable_sort: 'off',
  jit: 'off',
  plan_cache_mode: 'force_generic_plan',
});

/** The application's path need not be the default, so it waits in a setting of ours meanwhile. */
function guestShield(settings: Settings): Shield {
  const kept = 'relaybox.search_path';
  return {
    set: setConfig({
      [kept]: "pg_catalog.current_setting('search_path')",
      ...mapped({ search_path, ...settings }, quote),
    }),
    reset: setConfig({
      search_path: `pg_catalog.current_setting('${kept}')`,
      ...mapped(settings, () => 'NULL'),
    }),
  };
}

/** For a statement in the application's transaction. The prepared ones there are index lookups. */
export const GUEST = {
  shielded: guestShield({}),
  plannedOnce: guestShield({ enable_seqscan: 'off', enable_sort: 'off', jit: 'off' }),
};
