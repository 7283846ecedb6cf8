/** Adds the messages in `MESSAGES`, relays them to itself and handles them, until the test ends it. */
import { startHandlers, startIngest, startRelay } from '../../shared/host/postgres.ts';
import { inboxHandler, Rejected, withTransaction } from '../../shared/lambda/postgres/index.ts';

const { QUEUE_URL: queueUrl = '', MESSAGES = '' } = process.env;
const messageType = 'order.placed';

for (const { id, destination, fields } of JSON.parse(MESSAGES)) {
  const payload = { number: JSON.rawJSON('9007199254740993'), ...fields };
  await withTransaction(({ outbox }) => outbox.add({ id, destination, messageType, payload }));
}

const handler = inboxHandler({ messageType, largeIntegers: 'string' }, async ({ payload }, { tx }) => {
  await tx.query('SELECT 1 AS invoice');
  if (Object(payload).declined) throw new Rejected('The card was declined');
});

await startRelay({});
await startIngest({ queueUrl, source: 'shop', pollers: 1 });
await startHandlers({ handlers: [handler], pollSeconds: 1 });
