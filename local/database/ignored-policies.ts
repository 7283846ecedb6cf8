import { warnOnce } from '../../shared/core/warn.ts';
import { IGNORED_POLICIES } from '../../shared/testing/ignored-policies.ts';
import type { LocalDatabase } from './app-databases.ts';
import { isSqlServer, query } from './database.ts';

/**
 * A server of your own gets no logins. They would outlive a command that is killed, and your views would get another owner.
 * So the start says if that ignores a policy which the deployed functions obey.
 */
export async function warnOfIgnoredPolicies(databases: readonly LocalDatabase[]): Promise<void> {
  for (const { url, logins = [] } of databases) {
    if (logins.length === 0 || isSqlServer(url)) continue;
    const [table] = await query('postgres', url, IGNORED_POLICIES);
    if (table !== undefined)
      warnOnce(
        `Your functions ignore the row-level security of ${table['name']} here, because they use the login in your server's URL. Once deployed, they obey it. To try your policies, run without --url and RELAYBOX_LOCAL_POSTGRES_URL.`,
      );
  }
}
