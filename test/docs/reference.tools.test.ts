/** The entries that a newcomer looks up first. */
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { expect, test } from 'vitest';
import { writeTsconfig } from '../support/snippets.ts';
import { entryOf, examplesOf } from './reference.ts';

const CALLS = ['outbox.add', 'outbox.cancel', 'inbox.add', 'inbox.cancel', 'inbox.get'];
const IDS = 'declare const orderId: string, invoiceId: string, customerId: string;';

/** For each page, the entries whose examples are compiled, and the names that those examples assume. */
const PAGES = {
  'relaybox.postgres.lambda': {
    headings: [...CALLS, 'inboxHandler', 'TransactionalOptions'],
    assumed: `import { inboxHandler, type MessageHandler, transactional, withTransaction } from 'relaybox/postgres/lambda';
      declare const OrderPlaced: import('@standard-schema/spec').StandardSchemaV1<unknown, { orderId: string }>;
      declare const writeInvoice: MessageHandler<{ orderId: string }>, sendReminder: MessageHandler; ${IDS}`,
  },
  'relaybox.postgres': {
    headings: CALLS,
    assumed: `import { postgresInbox, postgresOutbox } from 'relaybox/postgres';
      const inbox = postgresInbox(), outbox = postgresOutbox();
      declare const tx: import('pg').PoolClient, id: string; ${IDS}`,
  },
  'relaybox.cdk': {
    headings: [
      'Database.fromCluster',
      'Database.fromSecret',
      'Destination',
      ...['addProducer', 'addHandler', 'addConsumer', 'addMigration'].map((name) => `Relaybox.${name}`),
    ],
    assumed: `import { aws_events, aws_rds, aws_s3, aws_secretsmanager, aws_sqs, Duration } from 'aws-cdk-lib';
      import { Database, Destination, Relaybox } from 'relaybox/cdk';
      declare const relaybox: Relaybox, cluster: aws_rds.DatabaseCluster, secret: aws_secretsmanager.ISecret;
      declare const queue: aws_sqs.IQueue, bus: aws_events.IEventBus, bucket: aws_s3.IBucket;`,
  },
};

test.each(CALLS)('%s has an entry that begins with a plain signature', (call) => {
  for (const page of ['relaybox.postgres.lambda', 'relaybox.postgres']) {
    const [, signature] = entryOf(page, call).split('\n\n');
    expect(signature).toContain(`> **${call}**(`);
    expect(signature).not.toContain('...');
  }
});

test('each main entry has an example, which compiles', () => {
  mkdirSync('.local', { recursive: true });
  using folder = mkdtempDisposableSync(resolve('.local/reference-'));
  for (const [page, { headings, assumed }] of Object.entries(PAGES)) {
    for (const heading of headings) {
      const examples = examplesOf(page, heading);
      expect(examples, heading).not.toEqual([]);
      for (const [at, code] of examples.entries())
        writeFileSync(join(folder.path, `${page}-${heading}-${at}.ts`), `${assumed}\n${code}`);
    }
  }
  writeTsconfig(folder.path);
  const tsc = resolve('node_modules/typescript/bin/tsc');
  const flags = ['--noUnusedLocals', 'false', '--noUnusedParameters', 'false'];
  const { stdout, status } = spawnSync(process.execPath, [tsc, ...flags], {
    cwd: folder.path,
    encoding: 'utf8',
  });
  expect({ stdout, status }).toEqual({ stdout: '', status: 0 });
});
