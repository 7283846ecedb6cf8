import { resolve } from 'node:path';
import { type LocalPostgres, startInstalled, startPostgres } from '../../shared/testing/postgres.ts';

/** Starts a server that is not durable: the embedded one, or the one whose programs are in RELAYBOX_TEST_POSTGRES_BIN. */
export function startTestServer(settings: readonly string[] = []): Promise<LocalPostgres> {
  const programs = process.env['RELAYBOX_TEST_POSTGRES_BIN'];
  const options = { durable: false, settings };
  return programs ? startInstalled(resolve(programs, '..'), options) : startPostgres(options);
}
