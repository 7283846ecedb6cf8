import middy from '@middy/core';
import { onTestFinished } from 'vitest';
import { migrationFiles } from '../../shared/engines/sqlserver/schema/migration-files.ts';
import { readSettings, type Settings } from '../../shared/lambda/settings/environment.ts';
import {
  closeConnections,
  type SqlServerTx,
  sqsConsumer,
  transactional,
  withTransaction,
} from '../../shared/lambda/sqlserver/index.ts';
import { lambdaContext, sqsEvent } from '../../shared/testing/events.ts';
import { stopClock } from './clock.ts';
import { type TdsReply, type TdsRequest, tdsServer } from './tds-server.ts';

export type Work = (tx: SqlServerTx) => Promise<unknown>;

type Entry = (work: Work, settings: Settings) => Promise<unknown>;

/** The three ways to get a `tx` on SQL Server. Each rejects unless the work was committed. */
export const sqlServerEntries = {
  withTransaction: (work, settings) => withTransaction(({ tx }) => work(tx), { settings }),
  'transactional()': (work, settings) =>
    middy()
      .use(transactional({ settings }))
      .handler((_, { relaybox }) => work(relaybox.tx))({}, lambdaContext({ timeoutSeconds: 900 })),
  async 'a handler'(work, settings) {
    let thrown: unknown = new Error('The message stays in its queue');
    const consumer = sqsConsumer({ settings }, (_, { tx }) => {
      // A promise between the work and its caller would give a late statement more time.
      const result = work(tx);
      result.catch((error: unknown) => {
        thrown = error;
      });
      return result;
    });
    const { batchItemFailures } = await consumer(sqsEvent({ payload: {} }));
    if (batchItemFailures.length > 0) throw thrown;
  },
} satisfies Record<string, Entry>;

/** Answers what Relaybox and the ORMs ask by themselves. */
function usualReply({ includes }: TdsRequest): TdsReply | undefined {
  const versions = migrationFiles.map((_, index) => index + 1);
  if (includes('USER_NAME() AS [login]'))
    return {
      sets: [
        ['identity', 1],
        ['version', ...versions],
      ],
    };
  if (includes('@@ROWCOUNT AS [found]')) return { column: 'found', number: 1 };
  // From 0.29.10 on, Kysely asks for the level before it begins. 2 is READ COMMITTED.
  if (includes('transaction_isolation_level as level')) return { column: 'level', number: 2 };
  return undefined;
}

/**
 * Starts a `tdsServer` for these entries, and stops the clock. `sent` returns what has arrived since its last call: the
 * marks in the statements, and the commits.
 */
export async function entryServer(marks: readonly string[], answer: Parameters<typeof tdsServer>[0]) {
  // Logins and rollbacks have limits of a few seconds.
  stopClock();
  const server = await tdsServer((request) => answer?.(request) ?? usualReply(request));
  onTestFinished(() => server.close().then(closeConnections));
  const settings = readSettings({
    RELAYBOX_DATABASE_URL: `sqlserver://sa:secret@127.0.0.1:${server.port}/app`,
    RELAYBOX_INBOX_SOURCE: 'test',
  });
  function sent(): string {
    return server.requests
      .splice(0)
      .flatMap(({ kind, includes }) => (kind === 'commit' ? kind : marks.filter(includes)))
      .join(', ');
  }
  return { server, settings, sent };
}
