/** A developer's shell may have PGSSLMODE or PGOPTIONS for other databases. They must not stop an embedded server. */
import pg from 'pg';
import { errorText } from '../core/error-text.ts';
import { warnOnce } from '../core/warn.ts';
import { type EmbeddedSettings, embeddedServers } from '../engines/postgres/driver/embedded-servers.ts';

/** pg reads its variable for each setting that is empty, so "no options" is a space. */
const NO_VARIABLES: EmbeddedSettings = { options: ' ', sslnegotiation: 'postgres' };

const ABOUT_SESSION = `SELECT current_setting('search_path') AS path, current_schema() AS schema,
  current_setting('transaction_read_only')::boolean AS read_only`;

/** Runs one statement on an embedded server, whatever the variables say. */
async function queryEmbedded(url: string, sql: string, options: string): Promise<pg.QueryResult> {
  const client = new pg.Client({ ...NO_VARIABLES, connectionString: url, ssl: false, options });
  // Errors reach the call that they concern. Without a listener they would also end the process.
  client.on('error', () => undefined);
  try {
    await client.connect();
    return await client.query(sql);
  } finally {
    await client.end();
  }
}

/** Prepares this process's connections to an embedded server. Use the URL that it returns, and call `forget` at the end. */
export async function registerEmbedded(url: string): Promise<{ readonly url: string; forget(): void }> {
  const { host } = new URL(url);
  const inherited = process.env['PGOPTIONS'];
  const usable = await usableOptions(url, inherited);
  embeddedServers.set(host, () => {
    // A value that the program has set since then is meant for this server.
    const current = process.env['PGOPTIONS'];
    return { ...NO_VARIABLES, options: current === inherited ? usable : (current ?? '') };
  });
  // The application's own clients need this parameter. It is left out otherwise, because programs append their own.
  const wantsTls = /prefer|require|verify/.test(process.env['PGSSLMODE'] ?? '');
  return { url: wantsTls ? `${url}?sslmode=disable` : url, forget: () => embeddedServers.delete(host) };
}

/** A project may set PGOPTIONS for its tests, such as for a time zone. So it applies if the server can work with it. */
async function usableOptions(url: string, options: string | undefined): Promise<string> {
  if (!options) return NO_VARIABLES.options;
  try {
    const [session] = (await queryEmbedded(url, ABOUT_SESSION, options)).rows;
    if (session.read_only) return ignored('it makes every transaction read-only');
    if (session.schema !== null) return options;
    // The path's schemas don't exist here. If the migrations don't create them, new tables need another place.
    const path = session.path ? `${session.path},public` : 'public';
    return `${options} -c search_path=${path.replace(/[\s\\]/g, '\\$&')}`;
  } catch (error) {
    return ignored(`the server refuses it: ${errorText(error)}`);
  }
}

function ignored(reason: string): string {
  warnOnce(`Relaybox ignores PGOPTIONS for the embedded database, because ${reason}.`);
  return NO_VARIABLES.options;
}
