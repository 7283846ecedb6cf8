import { randomUUID } from 'node:crypto';
import { afterAll, beforeEach } from 'vitest';
import type { ReadOptions } from '../../../shared/inbox/sqs/records.ts';
import { inboxHandlerFor } from '../../../shared/lambda/functions/inbox-handler.ts';
import { ingestFor } from '../../../shared/lambda/functions/ingest.ts';
import { sqsConsumerFor } from '../../../shared/lambda/functions/sqs-consumer.ts';
import { closeConnections } from '../../../shared/lambda/runtime/connections.ts';
import { readSettings } from '../../../shared/lambda/settings/environment.ts';
import type { SqsRecord } from '../../../shared/message/envelope/record.ts';
import type { Message } from '../../../shared/message/message.ts';
import { engine } from './engine.ts';
import { lambdaEngine } from './lambda.ts';

/** A record whose body is the value, as JSON unless it is a string. */
export function recordOf(body: unknown, fields: Partial<SqsRecord> = {}): SqsRecord {
  return { messageId: randomUUID(), ...fields, body: typeof body === 'string' ? body : JSON.stringify(body) };
}

/** Both ways to receive a record, as functions on a database that is emptied before each test. */
export async function receivingFunctions() {
  Object.assign(process.env, { POWERTOOLS_LOG_LEVEL: 'SILENT', POWERTOOLS_METRICS_DISABLED: 'true' });
  const db = await engine.createDatabase();
  const settings = readSettings({ RELAYBOX_DATABASE_URL: db.url, RELAYBOX_INBOX_SOURCE: 'partner' });
  beforeEach(() => db.clear('inbox', 'keys', 'receipts', 'outbox'));
  afterAll(async () => {
    await closeConnections();
    await db.drop();
  });
  return {
    db,
    settings,
    ingest: (event: unknown, options: ReadOptions = {}) =>
      ingestFor(lambdaEngine)({ settings, ...options })(event),
    async handle(messageType: string) {
      const seen: Message[] = [];
      await inboxHandlerFor(lambdaEngine)(
        { messageType, raw: true, settings },
        (message) => void seen.push(message),
      )({});
      return seen;
    },
    async consume(event: unknown, options: ReadOptions & { readonly source?: string } = {}) {
      const seen: Message[] = [];
      const all = {
        raw: true,
        parallelism: 1,
        settings: { ...settings, inboxSource: undefined },
        ...options,
      };
      const response = await sqsConsumerFor(lambdaEngine)(all, (message) => void seen.push(message))(event);
      return { seen, failed: response.batchItemFailures.map(({ itemIdentifier }) => itemIdentifier) };
    },
  };
}
