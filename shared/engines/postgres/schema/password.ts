import { createHash, createHmac, pbkdf2Sync, randomBytes } from 'node:crypto';
import { ConfigurationError } from '../../../core/errors.ts';
import { refusedByServer, sqlState } from '../driver/connection-errors.ts';
import type { Database } from '../driver/database.ts';
import { execute } from '../driver/execute.ts';
import { literal, quoted } from '../names.ts';
import { CONCURRENT_UPDATE, lostRace } from './lost-race.ts';

/** Neon asks its control plane just before the commit, so its refusal undoes the whole transaction (neon_ddl_handler.c). */
const HASH_REFUSED = /only supports being given plaintext passwords/i;

/**
 * The server logs the text of a statement that fails, so a script with a plain password arrives as a bound value.
 * An error inside EXECUTE would quote the script as its context. Raising it again drops that. It also drops the
 * text by which a lost race is known, so that error gets a code.
 */
const BIND_SCRIPT = "SELECT WHERE pg_catalog.set_config('relaybox.script', $1, true) IS NULL";
const RUN_SCRIPT = `DO $$ BEGIN EXECUTE pg_catalog.current_setting('relaybox.script');
EXCEPTION WHEN OTHERS OR query_canceled THEN RAISE 'The login could not be set up'
  USING ERRCODE = CASE SQLERRM WHEN '${CONCURRENT_UPDATE}' THEN '40001' ELSE SQLSTATE END; END $$`;

/**
 * Runs a script that sets a login's password, in one transaction. It sends the password itself only if the server has
 * refused the hash.
 *
 * @param script is given what follows PASSWORD
 */
export async function setPassword(
  database: Database,
  user: string,
  password: string | undefined,
  script: (value: string) => string,
): Promise<void> {
  try {
    const hash = password === undefined ? 'NULL' : literal(scramVerifier(password));
    await execute(database, { script: true, text: script(hash) });
  } catch (error) {
    if (password === undefined || !HASH_REFUSED.test(Object(error).message)) throw error;
    const before = [{ text: BIND_SCRIPT, values: [script(literal(password))] }];
    await execute(database, { text: RUN_SCRIPT, before }).catch((failure: unknown) => {
      throw withoutServerText(failure, user);
    });
  }
}

/** The server's answer may quote the password, in any encoding. Only its codes are kept. */
function withoutServerText(error: unknown, user: string): unknown {
  const code = sqlState(error);
  if (code === undefined) return error;
  if (refusedByServer(error))
    return Object.assign(new Error(`The server ended the session while it set up ${quoted(user)}`), { code });
  if (lostRace(error))
    return Object.assign(new Error(`Another session changed the rights that ${quoted(user)} needs`), {
      code,
    });
  const status = /^Received (HTTP code \d{3})/.exec(Object(error).message)?.[1];
  return new ConfigurationError(
    `The server takes only plain passwords, and did not set the one of ${quoted(user)} (SQLSTATE ${code}${status ? `, ${status}` : ''}). Its answer is left out, because it may quote the password. Neon refuses a weak password: put a long, random one in the secret, and migrate again.`,
  );
}

/** What the server stores for a password (RFC 5803). Sending this keeps the password out of the server's log. */
function scramVerifier(password: string): string {
  const salt = randomBytes(16);
  const salted = pbkdf2Sync(password.normalize('NFKC'), salt, 4096, 32, 'sha256');
  const key = (name: string) => createHmac('sha256', salted).update(name).digest();
  const stored = createHash('sha256').update(key('Client Key')).digest('base64');
  return `SCRAM-SHA-256$4096:${salt.toString('base64')}$${stored}:${key('Server Key').toString('base64')}`;
}
