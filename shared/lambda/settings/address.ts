/** Whether two settings lead to the same database. */
import type { DatabaseSettings } from './database.ts';

/** Every transaction needs its address, and parsing a URL is slow. */
const addresses = new WeakMap<DatabaseSettings, string>();

/** Ignores the login, and all parameters but `hostaddr`. Two names of one remote host look like two databases. */
export function addressOf(settings: DatabaseSettings): string {
  const known = addresses.get(settings) ?? parseAddress(settings);
  addresses.set(settings, known);
  return known;
}

function parseAddress(settings: DatabaseSettings): string {
  if (!('url' in settings)) return address(settings.host, settings.port, encodeURI(settings.database));
  const url = URL.parse(settings.url);
  if (!url) return settings.url;
  return address(
    url.hostname,
    Number(url.port),
    url.pathname.slice(1),
    url.searchParams.getAll('hostaddr').at(-1),
  );
}

/** The form in which two databases are compared. The database's name is encoded as in a URL. */
export function address(host: string, port: number | undefined, database: string, hostaddr = host): string {
  const names = [host, hostaddr].map((name) =>
    name.toLowerCase().replace(/^(127\.0\.0\.1|\[?::1\]?)$/, 'localhost'),
  );
  return JSON.stringify([names, port && port !== 5432 && port !== 1433 ? port : 'default', database]);
}
