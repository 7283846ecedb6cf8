import type sql from 'mssql';
import { ConfigurationError } from '../../../core/errors.ts';
import { clampMs } from '../../../core/time-limit.ts';
import {
  type ConnectionSettings,
  type ConnectOptions,
  isLoopback,
  type ResolvedHost,
  resolveHost,
  type UrlForm,
} from '../../common/connection-settings.ts';
import type { Login } from '../../common/credentials.ts';
import { trustedCertificates, warnOfUnusedRoot } from '../../common/tls.ts';

const form: UrlForm = {
  protocols: ['sqlserver:', 'mssql:'],
  example: 'sqlserver://user:password@host:1433/database',
  parameters: { encrypt: { true: { tls: true }, false: { tls: false }, strict: { tls: 'strict' } } },
};

/** Reads and checks the settings of a SQL Server database. */
export function resolveSettings(settings: ConnectionSettings): ResolvedHost {
  const host = resolveHost(settings, form);
  if ('iam' in host.credentials && !host.proxy) {
    throw new ConfigurationError(
      'RDS for SQL Server accepts IAM logins only through RDS Proxy. Use a secret, or connect through a proxy and set "proxy": true.',
    );
  }
  return host;
}

/** The default of `connectTimeoutMs`. */
export const CONNECT_MS = 5_000;
/** The default of `queryTimeoutMs`. */
export const QUERY_MS = 30_000;

/**
 * How tedious presents a login. RDS Proxy wants an IAM token as an access token and refuses it as a password. A user named
 * `DOMAIN\name` is a Windows login: the name of a SQL login cannot contain a backslash.
 */
export function authenticationOf({ user, password }: Login, iam: boolean): object {
  if (iam) return { type: 'azure-active-directory-access-token', options: { token: password } };
  const [domain, userName] = user.split('\\');
  if (userName !== undefined) return { type: 'ntlm', options: { domain, userName, password } };
  return { type: 'default', options: { userName: user, password } };
}

/** The configuration of mssql's pool, without the login. */
export async function poolConfig(host: ResolvedHost, options: ConnectOptions): Promise<sql.config> {
  const { max = 2, connectTimeoutMs = CONNECT_MS, idleMs = 60_000 } = options;
  warnOfUnusedRoot(host.tls !== false, options.ca ?? host.ca);
  // RDS Proxy tracks the other settings that the driver sends, but these three would pin the session.
  const unpinned = {
    enableAnsiNullDefault: null,
    enableImplicitTransactions: null,
    abortTransactionOnError: null,
  };
  return {
    server: host.host,
    port: host.port ?? 1433,
    database: host.database,
    connectionTimeout: connectTimeoutMs,
    requestTimeout: QUERY_MS,
    pool: {
      max,
      min: 0,
      acquireTimeoutMillis: connectTimeoutMs,
      idleTimeoutMillis: clampMs(idleMs),
    },
    options: {
      encrypt: host.tls,
      trustServerCertificate: false,
      ...(host.tls
        ? { cryptoCredentialsDetails: { ca: await trustedCertificates(options.ca ?? host.ca) } }
        : {}),
      // A listener has an address per subnet and only one answers. Tried in turn, a dead one uses up the whole timeout.
      // An instance with database mirroring has no listener, so its failover relies on the instance's DNS name.
      multiSubnetFailover: !isLoopback(host.host),
      // We retry within the deadline. The driver's retries would each start the timeout again.
      maxRetriesOnTransientErrors: 0,
      enableArithAbort: true,
      appName: options.applicationName ?? 'relaybox',
      ...(host.proxy ? unpinned : {}),
    },
  } as unknown as sql.config;
}
