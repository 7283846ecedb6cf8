import { randomUUID } from 'node:crypto';
import { engine } from '#engine';
import type { FullInboxStore } from '../../../shared/inbox/store/store.ts';
import { ingestFor } from '../../../shared/lambda/functions/ingest.ts';
import { relayFor } from '../../../shared/lambda/functions/relay.ts';
import type { FullOutboxStore, Settlement, SettleResult } from '../../../shared/outbox/store/store.ts';
import { replacing } from './replace.ts';

const sabotaged: typeof engine = {
  ...engine,
  connect(settings, pool) {
    const real = engine.connect(settings, pool);
    return replacing(real, { inbox: withoutDedup(real.inbox), outbox: markingFirst(real.outbox) });
  },
};

export const ingest = ingestFor(sabotaged)();
export const relay = relayFor(sabotaged)();

/** Gives every delivery a new id, so no duplicate is recognised. The demo must report doubled effects. */
function withoutDedup<Tx>(store: FullInboxStore<Tx>): FullInboxStore<Tx> {
  return replacing(store, {
    ingest: (rows) => store.ingest(rows.map((row) => ({ ...row, externalMessageId: randomUUID() }))),
  });
}

const options = { leaseMs: 3000, afterSuccess: 'keep', onFailedKey: 'block' } as const;

/** Marks messages as published before they are sent. The demo must report lost effects. */
function markingFirst(store: FullOutboxStore): FullOutboxStore {
  return replacing(store, {
    async read(lease, request) {
      const result = await store.read(lease, request);
      await store.settle(lease, { published: result.messages, failed: [], rejected: [] }, options);
      return result;
    },
    async settle(lease, { published, failed, rejected }: Settlement): Promise<SettleResult> {
      const messages = [...published, ...[...failed, ...rejected].map(({ message }) => message)];
      return {
        settled: messages.map(({ id }) => id),
        ended: [],
        lost: [],
        buckets: lease.buckets,
        freed: [],
      };
    },
  });
}
