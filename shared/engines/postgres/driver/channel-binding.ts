/** Enforces `channel_binding=require`. By itself, pg binds the channel if it can, and otherwise logs in without. */
import type pg from 'pg';
import { ConfigurationError } from '../../../core/errors.ts';
import { listen, socketOf } from './internals.ts';

const UNBOUND =
  'The database URL has channel_binding=require, but the server did not offer channel binding, so Relaybox did not log in. Turn on TLS with sslmode=require, and give the login a SCRAM password. Remove the parameter only if this server or pooler cannot bind the channel.';

/** Connects only with a login that is bound to the TLS channel. Any other server gets no password, and no hash of it. */
export function connectBound(client: pg.Client): Promise<unknown> {
  return new Promise((resolve, reject) => {
    let proven = false;
    function refuse(): void {
      reject(new ConfigurationError(UNBOUND));
      // These listeners run before those of pg, which then has no socket to answer on.
      socketOf(client).destroy();
    }
    listen(client, {
      authenticationCleartextPassword: refuse,
      authenticationMD5Password: refuse,
      authenticationSASL({ mechanisms }) {
        if (!client.ssl || !mechanisms.includes('SCRAM-SHA-256-PLUS')) refuse();
      },
      authenticationSASLFinal() {
        proven = true;
      },
      readyForQuery() {
        if (!proven) refuse();
      },
    });
    client.connect().then(resolve, reject);
  });
}
