import * as v from 'valibot';
import { ConfigurationError } from '../../core/errors.ts';
import { between, fields, flag, oneOf, text, trimmed, whole } from '../../core/input.ts';
import {
  type ConnectionHost,
  type ConnectionSettings,
  isHost,
} from '../../engines/common/connection-settings.ts';
import { CERTIFICATE } from '../../engines/common/tls.ts';

/** How to reach the database: a URL on a laptop, or a host with a secret or IAM on AWS. */
export type DatabaseSettings = { readonly url: string } | DatabaseHost;

/** The parsed form of `RELAYBOX_DATABASE`. */
export interface DatabaseHost extends ConnectionHost {
  readonly engine: 'postgres' | 'sqlserver';
  /** The connect timeout. Raise it for a database that may have to wake up. @default 5 */
  readonly connectSeconds?: number | undefined;
}

const PORTS = { postgres: 5432, sqlserver: 1433 } as const;

/** The JSON in `RELAYBOX_DATABASE`. */
export const databaseHost = v.pipe(
  fields({
    engine: v.optional(oneOf('postgres', 'sqlserver'), 'postgres'),
    host: v.pipe(trimmed(), v.check(isHost, 'a host name or address, without a scheme or a port')),
    port: v.optional(whole(1, 65_535)),
    database: text(),
    user: v.optional(text()),
    secretArn: v.optional(trimmed()),
    iam: v.optional(flag, false),
    proxy: v.optional(flag, false),
    tls: v.optional(v.union([flag, v.literal('strict')], 'true, false or "strict"'), true),
    ca: v.optional(
      v.pipe(
        text(),
        v.check((pem) => pem.search(CERTIFICATE) >= 0, 'a certificate in PEM format'),
      ),
    ),
    connectSeconds: v.optional(between(1, 300)),
    idleSeconds: v.optional(whole(1, 3_600)),
  }),
  v.forward(
    v.check(({ engine, idleSeconds }) => engine === 'postgres' || !idleSeconds, 'omitted on SQL Server'),
    ['idleSeconds'],
  ),
  v.check(
    ({ iam, secretArn }) => iam !== (secretArn !== undefined),
    'configured with either secretArn or "iam": true, but not both',
  ),
  v.forward(
    v.check(({ iam, user }) => !iam || user !== undefined, 'set when "iam" is true'),
    ['user'],
  ),
  v.transform(
    ({ iam: _, secretArn, port, ...host }): DatabaseHost => ({
      ...host,
      port: port ?? PORTS[host.engine],
      credentials: secretArn === undefined ? { iam: true } : { secretArn },
    }),
  ),
);

/** Throws `ConfigurationError` if the settings are for the other engine. */
export function connectionSettings(
  database: DatabaseSettings,
  builtFor: DatabaseHost['engine'],
): ConnectionSettings {
  if ('url' in database) return database;
  const { engine, connectSeconds: _, ...host } = database;
  if (engine === builtFor) return host;
  throw new ConfigurationError(
    `RELAYBOX_DATABASE.engine is ${engine}, but this function was built for ${builtFor}`,
  );
}
