import { afterAll, expect, test } from 'vitest';
import { MessageRefused, textPayload } from '../../../shared/index.ts';
import { inboxHandlerFor } from '../../../shared/lambda/functions/inbox-handler.ts';
import { ingestFor } from '../../../shared/lambda/functions/ingest.ts';
import { relayFor } from '../../../shared/lambda/functions/relay.ts';
import { sqsConsumerFor } from '../../../shared/lambda/functions/sqs-consumer.ts';
import { withTransactionFor } from '../../../shared/lambda/functions/with-transaction.ts';
import { closeConnections } from '../../../shared/lambda/runtime/connections.ts';
import { readSettings } from '../../../shared/lambda/settings/environment.ts';
import { engine } from '../../support/engine/engine.ts';
import { lambdaEngine } from '../../support/engine/lambda.ts';
import { TEXTS, testTextOnTheWire } from '../../support/text-payloads.ts';

const withTransaction = withTransactionFor(lambdaEngine);
const inboxHandler = inboxHandlerFor(lambdaEngine);
const db = await engine.createDatabase();
const settings = readSettings({ RELAYBOX_DATABASE_URL: db.url });
afterAll(async () => {
  await closeConnections();
  await db.drop();
});

await testTextOnTheWire(db.url, {
  withTransaction,
  inboxHandler,
  createRelay: relayFor(lambdaEngine),
  createIngest: ingestFor(lambdaEngine),
  sqsConsumer: sqsConsumerFor(lambdaEngine),
});

test('inbox.add stores text unchanged, and refuses bad text', async () => {
  const job = (text: string, index: number) => ({
    source: 'shop',
    id: `job-${index}`,
    messageType: 'job',
    payload: textPayload(text),
  });
  const add = (jobs: () => object) => withTransaction(({ inbox }) => inbox.add(jobs()), { settings });
  await expect(add(() => job('a\0b', 0))).rejects.toThrow(MessageRefused);
  await expect(add(() => ({ ...job('a', 0), payload: [textPayload('a')] }))).rejects.toThrow(MessageRefused);
  await add(() => TEXTS.map(job));
  const seen: unknown[] = [];
  await inboxHandler(
    { settings, messageType: 'job', raw: true },
    ({ payload }) => void seen.push(payload),
  )({});
  expect(seen.sort()).toEqual(TEXTS.toSorted());
});
