import { join } from 'node:path';
import { installFromConda } from '../support/conda.ts';

const OLDEST_SUPPORTED = '14.23';
export const NEWEST = '18.6';

/** Installs both versions of PostgreSQL, and makes `startTestServer` use the oldest. */
export default function setup(): void {
  process.env['RELAYBOX_TEST_POSTGRES_BIN'] ??= join(installFromConda('postgresql', OLDEST_SUPPORTED), 'bin');
  installFromConda('postgresql', NEWEST);
  delete process.env['RELAYBOX_TEST_POSTGRES_URL'];
}
