import { afterAll, afterEach, beforeEach, expect, it } from 'vitest';
import { namedConsumerWorker } from '../../../../../shared/core/digest.ts';
import { Rejected } from '../../../../../shared/core/errors.ts';
import { inboxBatchHandlerFor } from '../../../../../shared/lambda/functions/inbox-batch-handler.ts';
import { inboxHandlerFor } from '../../../../../shared/lambda/functions/inbox-handler.ts';
import { maintainFor } from '../../../../../shared/lambda/functions/maintain.ts';
import { closeConnections } from '../../../../../shared/lambda/runtime/connections.ts';
import { readSettings } from '../../../../../shared/lambda/settings/environment.ts';
import { messageId } from '../../../../../shared/message/id.ts';
import { engine } from '../../../../support/engine/engine.ts';
import { adminEngine, lambdaEngine } from '../../../../support/engine/lambda.ts';
import { replayingOn, signed } from '../../../../support/engine/replaying.ts';
import { daysAgo } from '../../../../support/engine/values.ts';
import { inboxRow } from '../../../../support/inbox-rows.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());
beforeEach(() => db.clear());
afterEach(closeConnections);

const { lane, processed } = replayingOn(db, 'inbox');
const settings = readSettings({ RELAYBOX_DATABASE_URL: db.url });
const options = { settings, messageType: 'order.placed' };
const replay = (more = {}) =>
  maintainFor(adminEngine)({ settings })({ command: 'replay', all: true, ...lane, ...signed, ...more });

it('the replayed messages of a key get a batch of their own, ahead of its new one', async () => {
  await processed(['a0', 'a1']);
  await db.inbox.ingest([inboxRow({ externalMessageId: 'a2', partitionKey: 'a' })]);
  await replay();
  const batches: unknown[] = [];
  await inboxBatchHandlerFor(lambdaEngine)(options, (messages) => {
    batches.push(messages.map(({ id, replay }) => `${id} ${replay}`));
  })({});
  expect(batches).toEqual([['a0 1', 'a1 1'], ['a2 undefined']]);
});

it('onFailed sees the count, and a message that a handler adds does not inherit it', async () => {
  await processed(['0']);
  await replay();
  const seen: unknown[] = [];
  const followUp = { source: 'shop', id: 'follow-up', messageType: 'order.placed', payload: {} };
  const handler = inboxHandlerFor(lambdaEngine)(
    {
      ...options,
      async onFailed({ id, replay }, { inbox }) {
        seen.push([id, replay]);
        await inbox.add(followUp);
      },
    },
    ({ id, replay }) => (id === '0' ? Promise.reject(new Rejected('Never')) : seen.push([id, replay])),
  );
  for (const _ of [0, 1]) await handler({});
  expect(seen).toEqual([
    ['0', 1],
    ['follow-up', undefined],
  ]);
});

/** Follow-ups whose ids stay the same when their type is renamed. */
const followUp = (messageType: string, { inbox, outbox }) =>
  Promise.all([
    outbox.add({ id: messageId('invoice'), destination: 'orders', messageType, payload: {} }),
    inbox.add({ source: 'shop', id: 'invoice', messageType, payload: {} }),
  ]);

it('a replay after a rename runs, and its follow-ups stay skipped', async () => {
  let messageType = 'invoice.mail';
  const handler = inboxHandlerFor(lambdaEngine)(options, (_, tools) => followUp(messageType, tools));
  await db.inbox.ingest([inboxRow()]);
  await handler({});
  messageType = 'invoice.email';
  await replay();
  await handler({});
  expect(await db.count('inbox', { state: 2, replays: 1 })).toBe(1);
  expect([await db.count('inbox'), await db.count('outbox')]).toEqual([2, 1]);
});

it("a new message in a replayed one's batch may not reuse an id", async () => {
  let messageType = 'invoice.mail';
  const handler = inboxBatchHandlerFor(lambdaEngine)(options, (_, tools) => followUp(messageType, tools));
  await db.inbox.ingest([inboxRow({ externalMessageId: 'old', partitionKey: 'a' })]);
  await handler({});
  await db.inbox.ingest([inboxRow({ externalMessageId: 'new', partitionKey: 'a', maxRetries: 0 })]);
  messageType = 'invoice.email';
  await replay();
  await handler({});
  expect(await db.count('inbox', { external_message_id: 'old', state: 2 })).toBe(1);
  expect(await db.count('inbox', { external_message_id: 'new', state: 3 })).toBe(1);
});

it('an sqsConsumer is refused by name', async () => {
  await db.insert('workers', { worker: namedConsumerWorker('audit'), last_cycle_at_utc: daysAgo(0) });
  await expect(replay({ consumer: 'audit', dryRun: true })).rejects.toThrow('"audit" is an sqsConsumer');
});
