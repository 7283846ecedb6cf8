import { ConfigurationError } from '../../../core/errors.ts';
import {
  type ConnectionSettings,
  type ResolvedHost,
  resolveHost,
  type UrlForm,
} from '../../common/connection-settings.ts';

const form: UrlForm = {
  protocols: ['postgres:', 'postgresql:'],
  example: 'postgres://user:password@host:5432/database',
  parameters: {
    // TLS is always verified, so `require` means `verify-full`.
    sslmode: {
      'verify-full': { tls: true },
      require: { tls: true },
      disable: { tls: false, declinesTls: true },
    },
    // A `pg` client that the application creates from the same URL ignores this one.
    hostaddr: 'address',
    pgbouncer: { true: { proxy: true }, false: {} },
    // The channel is bound whenever the server offers it.
    channel_binding: { require: { wantsChannelBinding: true }, prefer: {}, disable: {} },
    // These configure Prisma or libpq. Accepting them lets you share one URL with your application.
    schema: 'ignored',
    connection_limit: 'ignored',
    pool_timeout: 'ignored',
    connect_timeout: 'ignored',
    application_name: 'ignored',
  },
};

/** Reads and checks the settings of a PostgreSQL database. */
export function resolveSettings(settings: ConnectionSettings): ResolvedHost {
  const host = resolveHost(settings, form);
  if ('iam' in host.credentials && !host.tls) {
    throw new ConfigurationError('IAM authentication requires TLS. Remove "tls": false.');
  }
  return host;
}
