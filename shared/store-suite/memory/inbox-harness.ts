import { State } from '../../message/message.ts';
import { storedHeaders } from '../../message/stored-headers.ts';
import { type FullInboxHarness, type InboxIdentity, inboxRow } from '../inbox/harness.ts';
import { MemoryInboxStore } from './inbox-store.ts';
import { InboxTables } from './inbox-tables.ts';
import { change, now, pendingRecord, view } from './record.ts';
import type { MemoryTx } from './transaction.ts';

/** A harness over a new in-memory inbox. */
export async function memoryInbox(): Promise<FullInboxHarness<MemoryTx>> {
  return inboxHarness(new InboxTables());
}

/** A harness over an in-memory inbox. */
export function inboxHarness(tables: InboxTables): FullInboxHarness<MemoryTx> {
  return {
    store: new MemoryInboxStore(tables),
    another: new MemoryInboxStore(tables),
    async inspect(identity: InboxIdentity) {
      const record = tables.find(identity);
      return record && { ...view(record), rowId: record.rowId };
    },
    write: async (tx, effect) => tx.write(effect),
    effects: async () => [...tables.effects],
    async insertForeignRow({ state, lockedForMs = 0, headersJson = null, retryCount = 0, ...fields }) {
      const record = tables.insert(inboxRow({ ...fields, headers: storedHeaders(headersJson) }));
      change(record, { state, retryCount, lockedUntil: now() + lockedForMs });
    },
    async requeue(identity: InboxIdentity) {
      const record = tables.find(identity);
      if (record?.state !== State.Failed) throw new Error('only a Failed message can be requeued');
      change(record, { ...pendingRecord, lastError: record.lastError, lostLeases: 0, finalAttempt: null });
    },
    async pause(consumer, messageType) {
      tables.paused.add(`${consumer}/${messageType}`);
    },
    async resume(consumer, messageType) {
      tables.paused.delete(`${consumer}/${messageType}`);
    },
    async close() {},
  };
}
