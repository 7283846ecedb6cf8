import { Deadline } from '../../../shared/core/deadline.ts';
import { Rejected, Throttled } from '../../../shared/core/errors.ts';
import type { NewInboxMessage } from '../../../shared/message/inbox-message.ts';
import { State } from '../../../shared/message/message.ts';
import { engine } from '../../support/engine/engine.ts';
import { daysAgo } from '../../support/engine/values.ts';
import { claimRequest } from '../../support/inbox-rows.ts';
import type { Instance } from '../instance.ts';
import { idOf, REPLAYED, SOURCE } from '../rows.ts';
import {
  discard,
  ended,
  failed,
  inInbox,
  invokes,
  type Operation,
  pauseAndResume,
  replay,
  retrying,
  retryNow,
  rolledBack,
  signed,
  TWO_CHUNKS,
} from './operation.ts';

const expired = { state: State.Processing, retry_count: 1, locked_until_utc: daysAgo(1) };

export const inboxOperations: readonly Operation[] = [
  // What stands at the front of key a.
  {
    name: 'requeue of a head that blocks its inbox key',
    touches: ['inbox key a'],
    given: [inInbox('blocker', 'a', { columns: failed })],
    run: (it) => it.command({ command: 'requeue', ids: [idOf('blocker')] }),
  },
  {
    name: 'requeue --now of a head that waits in its inbox key',
    touches: ['inbox key a'],
    given: [inInbox('retry', 'a', { columns: retrying })],
    run: (it) => retryNow(it, 'retry'),
  },
  {
    name: 'a handler that stops blocking keys',
    touches: ['inbox key a'],
    given: [inInbox('skipped', 'a', { type: 'skip', columns: failed }), inInbox('behind', 'a')],
    ...invokes('skip', { onFailedKey: 'skip' }),
  },

  // Handlers: the claims, the transaction with its adds and its mark, and each outcome.
  {
    name: 'a handler of a message with a key and one without',
    touches: ['inbox key a', 'inbox id x', 'inbox lane'],
    given: [inInbox('keyed', 'a'), inInbox('x')],
    ...invokes('note', {}),
  },
  {
    name: 'a handler of two types that surveys them',
    touches: ['inbox key a', 'inbox lane'],
    given: [inInbox('surveyed', 'a', { type: 'pair' })],
    ...invokes('pair', { beside: 'note' }),
  },
  {
    name: 'a batch handler',
    touches: ['inbox key a', 'inbox keys a and b'],
    given: ['a', 'a', 'b', undefined].map((key, place) => inInbox(`part ${place}`, key, { type: 'batch' })),
    ...invokes('batch', { batched: true }),
  },
  {
    name: 'a handler that finds an expired lease',
    touches: ['inbox keys a and b'],
    given: [
      inInbox('fresh', 'a', { type: 'crash' }),
      inInbox('killed', 'b', { type: 'crash', columns: expired }),
    ],
    ...invokes('crash', { batched: true }),
  },
  {
    name: 'a handler that finds an outdated key',
    touches: ['inbox keys a and b'],
    given: [inInbox('foreign', 'a')],
    prepare: ({ db, consumer }) =>
      db.update('keys', { consumer, head_type: 'outdated' }, { partition_key: 'a' }),
    ...invokes('outdated', {}),
  },
  {
    name: 'a handler of key a that adds to key b',
    touches: ['inbox key a', 'inbox keys a and b'],
    given: [inInbox('debit', 'a', { type: 'debit' })],
    ...invokes('debit', { handle: ({ inbox }) => inbox.add(note('debited', 'b')) }),
  },
  {
    name: 'a handler of key b that adds to key a',
    touches: ['inbox key a', 'inbox keys a and b'],
    given: [inInbox('credit', 'b', { type: 'credit' })],
    ...invokes('credit', { handle: ({ inbox }) => inbox.add(note('credited', 'a')) }),
  },
  {
    name: 'a handler of key a that adds to key b and then to its own',
    // On SQL Server it can deadlock with an add to both keys, as the guarantees say.
    touches: engine.name === 'postgres' ? ['inbox key a', 'inbox keys a and b'] : [],
    given: [inInbox('step', 'a', { type: 'step' })],
    ...invokes('step', {
      async handle({ inbox }) {
        await inbox.add(note('reserve', 'b'));
        await inbox.add(note('next step', 'a'));
      },
    }),
  },
  {
    name: 'a handler that fails and will retry',
    touches: ['inbox key a'],
    given: [inInbox('flaky', 'a', { type: 'flaky' })],
    ...invokes('flaky', { handle: () => Promise.reject(new Error('Not now')) }),
  },
  {
    name: 'a handler that rejects, with onFailed',
    touches: ['inbox key a'],
    given: [inInbox('bad', 'a', { type: 'bad' })],
    ...invokes('bad', { handle: () => Promise.reject(new Rejected('Never')), onFailed: () => undefined }),
  },
  {
    name: 'a handler that is throttled',
    touches: ['inbox lane'],
    given: [inInbox('eager', undefined, { type: 'eager' })],
    ...invokes('eager', { handle: () => Promise.reject(new Throttled(3_600)) }),
  },
  {
    name: 'a handler with a rate',
    touches: ['inbox lane'],
    given: [inInbox('metered', undefined, { type: 'metered' })],
    ...invokes('metered', { rate: { max: 100, perSeconds: 3_600 } }),
  },
  {
    name: 'an outage of a type that begins and ends',
    touches: ['inbox lane'],
    async run(it) {
      const lane = { consumer: it.consumer, messageType: 'note' };
      await it.inbox.markUnavailable(lane, { failures: 1, reason: 'Down', retryInSeconds: 3_600 });
      await it.inbox.markAvailable(lane);
      it.wake('note');
    },
  },
  {
    name: 'a claim that is renewed and released',
    touches: ['inbox key a'],
    given: [inInbox('returned', 'a')],
    async run(it) {
      const { messages } = await it.inbox.claim(claimRequest({ consumer: it.consumer, messageType: 'note' }));
      // Like a worker, it repeats a release that fails.
      const release = () => it.inbox.release(messages);
      await it.inbox.renew(messages, 120_000).finally(() => release().catch(release).catch(release));
      it.wake('note');
    },
  },

  // Messages that arrive.
  {
    name: 'inbox.add to keys a and b',
    touches: ['inbox key a', 'inbox keys a and b', 'inbox id x'],
    application: true,
    run: (it) =>
      it.transaction(({ inbox }) => inbox.add(to(it, [note('p', 'a'), note('q', 'b'), note('x')]))),
  },
  {
    name: 'inbox.add that is rolled back',
    touches: ['inbox key a', 'inbox id x'],
    run: (it) => rolledBack(it, ({ inbox }) => inbox.add(to(it, [note('r', 'a'), note('x')]))),
  },
  {
    name: 'inbox.add of two chunks, to keys b and a',
    touches: ['inbox keys a and b'],
    async run(it) {
      const messages = [...Array(TWO_CHUNKS - 1).fill(note('q', 'b')), note('p', 'a')];
      const results = await it.transaction(({ inbox }) => inbox.add(to(it, messages)));
      return results.filter(({ added }) => added);
    },
  },
  {
    name: 'ingest to keys b and a',
    touches: ['inbox key a', 'inbox keys a and b', 'inbox id x'],
    run: (it) => it.ingest([note('x'), note('q', 'b'), note('i', 'a')]),
  },
  { name: 'ingest without keys', touches: ['inbox id x'], run: (it) => it.ingest([note('y'), note('x')]) },
  { name: 'sqsConsumer', touches: ['receipt'], run: (it) => it.consume(note('record')) },

  // Operators and maintenance.
  // A claim skips a locked key and takes the next message, which no serial order would. So a command that answers for
  // both is no fair test of serial order, and the two kinds are discarded apart.
  {
    name: 'discard of the inbox messages that have keys',
    touches: ['inbox key a', 'inbox keys a and b'],
    given: [inInbox('unwanted', 'b', { columns: failed })],
    run: (it, given) =>
      discard(
        it,
        given.filter(({ key }) => key),
      ),
  },
  {
    name: 'discard of an inbox message without a key',
    touches: ['inbox id x'],
    given: [inInbox('x', undefined, { columns: failed })],
    run: (it) => discard(it, [inInbox('x')]),
  },
  {
    name: 'replay of two messages of an inbox key',
    touches: ['inbox key a'],
    given: REPLAYED.map((name) => inInbox(name, 'a', { columns: ended })),
    run: (it) => replay(it, ...REPLAYED.toReversed()),
  },
  {
    name: 'replay of an inbox message without a key',
    touches: ['inbox id x'],
    given: [inInbox('x', undefined, { columns: ended })],
    run: (it) => replay(it, 'x'),
  },
  {
    name: 'requeue with a new payload in the inbox',
    touches: ['inbox key a'],
    given: [inInbox('garbled', 'a', { columns: failed })],
    run: (it) => it.command({ command: 'requeue', ids: [idOf('garbled')], payload: '{"new":1}', ...signed }),
  },
  {
    name: 'pause and resume of a type',
    touches: ['inbox lane'],
    run: (it) => pauseAndResume(it, { messageType: 'note', consumer: it.consumer }),
  },
  {
    name: 'purge of the inbox',
    touches: ['inbox id x'],
    given: [inInbox('x', undefined, { columns: ended })],
    run: (it) => it.command({ command: 'purge', from: 'inbox' }),
  },
  {
    name: 'purge of the receipts',
    touches: ['receipt'],
    run: (it) => it.command({ command: 'purge', from: 'receipts', olderThanDays: 0, allowDuplicates: true }),
  },
  {
    name: 'repair of a row that another program ended',
    touches: ['inbox id x'],
    given: [inInbox('x', undefined, { columns: { state: State.Processed } })],
    periodic: true,
    run: async (it) => void (await it.maintenance.normalise()),
  },
  {
    name: 'repair of a missing inbox key',
    touches: ['inbox keys a and b'],
    given: [inInbox('keyless', 'b')],
    prepare: ({ db }) => db.remove('keys', { partition_key: 'b' }),
    periodic: true,
    run: async (it) => void (await it.maintenance.repairKeys(Deadline.in(100_000))),
  },
  {
    name: 'repair of a wrong inbox key',
    touches: ['inbox key a'],
    given: [inInbox('misplaced', 'a')],
    prepare: ({ db }) => db.update('keys', { head_sequence: 0 }),
    periodic: true,
    run: async (it) => void (await it.maintenance.repairKeys(Deadline.in(100_000))),
  },
];

export function note(id: string, partitionKey?: string): NewInboxMessage {
  return { source: SOURCE, id, messageType: 'note', payload: {}, ...(partitionKey && { partitionKey }) };
}

export function to({ consumer }: Instance, messages: readonly NewInboxMessage[]): NewInboxMessage[] {
  return messages.map((message) => ({ ...message, consumer }));
}
