import { expect, it } from 'vitest';
import { toInboxRow } from '../../../../shared/inbox/add/row.ts';
import { type OutgoingMessage, type Publisher, State } from '../../../../shared/index.ts';
import { inboxHandlerFor } from '../../../../shared/lambda/functions/inbox-handler.ts';
import { relayFor } from '../../../../shared/lambda/functions/relay.ts';
import { withTransactionFor } from '../../../../shared/lambda/functions/with-transaction.ts';
import { lambdaEngine } from '../../../support/engine/lambda.ts';
import { receivingFunctions } from '../../../support/engine/receiving.ts';
import { inboxRow } from '../../../support/inbox-rows.ts';

const { db, settings } = await receivingFunctions();
const message = { source: 'broker', id: '1', messageType: 'loop', payload: 1 };
const hops = (count: unknown) => ({ headers: { 'relaybox-hops': count as string } });

it('takes the headers that a publisher got, so that a loop through another broker ends', async () => {
  const queue: OutgoingMessage[] = [];
  const publisher: Publisher<OutgoingMessage> = {
    limits: { entries: 1, callBytes: 1_000, ordered: true },
    prepare: (entry) => ({ entry, bytes: 1 }),
    async send(entries) {
      queue.push(...entries);
      return [{ kind: 'published' }];
    },
    classify: (error) => ({ kind: 'failed', reason: String(error) }),
  };
  const relay = relayFor(lambdaEngine)({ settings, destinations: new Map([['broker', publisher]]) });
  const handler = inboxHandlerFor(lambdaEngine)({ messageType: 'loop', settings }, async (_, { outbox }) => {
    await outbox.add({ destination: 'broker', messageType: 'loop', payload: 1 });
  });
  await db.inbox.ingest([inboxRow({ messageType: 'loop', ...hops('63') })]);
  for (let round = 0; round < 2; round++) {
    await handler({});
    await relay({});
    for (const { id, headers } of queue.splice(0))
      await withTransactionFor(lambdaEngine)(({ inbox }) => inbox.add({ ...message, id, headers }), {
        settings,
      });
  }
  expect(await db.rows('outbox')).toMatchObject([
    { state: State.Processed },
    { state: State.Failed, last_error: expect.stringContaining('hop count is 65') },
  ]);
});

it.each([
  ['0', '65'],
  ['65', '1'],
])('keeps the higher of a given count of %s and an inherited one of %s', (given, inherited) => {
  expect(toInboxRow({ ...message, ...hops(given) }, hops(inherited)).failedReason).toContain(
    'hop count is 65',
  );
});

it.each(['', '-1', '1.5', 'many', 3, null])('refuses the hop count %j', (count) => {
  expect(() => toInboxRow({ ...message, ...hops(count) }, { headers: {} })).toThrow('a string of digits');
});
