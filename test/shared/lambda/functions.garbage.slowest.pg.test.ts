/**
 * A finished message must die young. One that V8 has moved to its old space costs copying and a full collection on other
 * threads, which Lambda counts and a CPU profile does not show. "Garbage" in shared/engines/README.md has the causes.
 */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, inject, onTestFinished, test } from 'vitest';
import { testRelaybox } from '../../../shared/testing/index.ts';

/** Each payload has 4,000 bytes. A function that keeps anything of a message keeps over 2,000. */
const MAX_BYTES = 1_500;

/** With a fixed young generation and no guesses about lifetimes, the allocations alone decide what survives. */
const FLAGS = [
  '--expose-gc',
  '--min-semi-space-size=8',
  '--max-semi-space-size=8',
  '--no-allocation-site-pretenuring',
];

test.each(['withTransaction', 'the relay', 'ingest', 'inboxHandler', 'inboxBatchHandler', 'sqsConsumer'])(
  'few bytes of a message outlive its way through %s',
  async (name) => {
    const box = await testRelaybox({ url: inject('postgresUrl') });
    onTestFinished(() => box.close());
    const env = {
      RELAYBOX_DATABASE_URL: box.url,
      RELAYBOX_SOURCE: 'shop',
      RELAYBOX_INBOX_SOURCE: 'shop',
      RELAYBOX_MESSAGE_LEASE_SECONDS: '910',
      POWERTOOLS_METRICS_DISABLED: 'true',
      POWERTOOLS_LOG_LEVEL: 'SILENT',
    };
    const args = [...FLAGS, 'test/fixtures/surviving-bytes.ts', name];
    const { stdout } = await promisify(execFile)(process.execPath, args, { env });
    expect(Number.parseInt(stdout, 10)).toBeLessThan(MAX_BYTES);
  },
);
