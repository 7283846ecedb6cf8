import { join } from 'node:path';
import { describe, inject, it } from 'vitest';
import type { OutgoingMessage, Publisher } from '../../shared/index.ts';
import { createIngest, createRelay, inboxHandler, sqsConsumer } from '../../shared/lambda/own/index.ts';
import { inboxStoreContract, outboxStoreContract } from '../../shared/store-suite/index.ts';
import { outboxRow } from '../../shared/store-suite/outbox/harness.ts';
import { sqsEvent } from '../../shared/testing/index.ts';
import { entriesOf } from '../releases/entries.ts';

// The releases take turns, because one case computes for seconds, and would use up the leases of the others.
describe.each(inject('builds'))(
  'the in-memory stores of $version keep today’s contract',
  async ({ folder }) => {
    const entries = new Map(entriesOf(folder).map(({ specifier, module }) => [specifier, module]));
    const suite = entries.get('relaybox/store-suite') ?? entries.get('relaybox/testing');
    const { memoryOutbox, memoryInbox } = await import(join(folder, `dist/${suite}.js`));
    for (const { name, run } of [...outboxStoreContract(memoryOutbox), ...inboxStoreContract(memoryInbox)])
      it(name, run);

    it('and carry a message the whole way, across an outage', async ({ expect }) => {
      const [outbox, { store, effects }] = [await memoryOutbox(), await memoryInbox()];
      const ingest = createIngest({ store, source: 'orders' });
      const email = sqsConsumer({ store, consumer: 'email' }, (_, { tx }) => tx.write('email'));
      let calls = 0;
      const publisher: Publisher<OutgoingMessage> = {
        limits: { entries: 1, callBytes: 1, ordered: true },
        prepare: (entry) => ({ entry, bytes: 0 }),
        async send([{ id, messageType }]) {
          if (++calls === 1) throw new Error('down');
          const event = sqsEvent({ id, messageType, payload: {} });
          for (const receive of [ingest, email, ingest, email]) await receive(event);
          return [{ kind: 'published' }];
        },
        classify: () => ({ kind: 'unavailable', reason: 'down', laneWide: true }),
      };
      const destinations = new Map([['orders', publisher]]);
      const relay = createRelay({
        store: outbox.store,
        destinations,
        relay: { breaker: { firstSeconds: 0.1 } },
      });
      const invoice = inboxHandler({ store, messageType: 'order.placed' }, (_, { tx }) =>
        tx.write('invoice'),
      );
      await outbox.store.add([outboxRow()]);
      const step = () =>
        relay({})
          .then(() => invoice({}))
          .then(effects);
      await expect.poll(step, { timeout: 30_000 }).toEqual(['email', 'invoice']);
    });
  },
);
