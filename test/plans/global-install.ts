import { join } from 'node:path';
import { installFromConda } from '../support/conda.ts';

const OLDEST_SUPPORTED = '14.23';

/** Installs PostgreSQL, and makes `startTestServer` use it. */
export default function setup(): void {
  process.env['RELAYBOX_TEST_POSTGRES_BIN'] ??= join(installFromConda('postgresql', OLDEST_SUPPORTED), 'bin');
  delete process.env['RELAYBOX_TEST_POSTGRES_URL'];
}
