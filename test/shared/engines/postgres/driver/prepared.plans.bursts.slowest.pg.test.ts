import { describe, expect, test } from 'vitest';
import { postgresInboxStore } from '../../../../../shared/engines/postgres/inbox/store.ts';
import { inboxRow } from '../../../../support/inbox-rows.ts';
import { warmFunction } from './warm-function.ts';

const BURST = 3_000;

const quietTimes = [
  { tables: 'never analysed', rows: undefined },
  { tables: 'analysed when empty', rows: 0 },
  { tables: 'analysed with a few rows', rows: 2 },
];

test.each(quietTimes)(
  'plans kept from a quiet time read only a few rows of a burst: tables $tables',
  async ({ rows }) => {
    const { add, analyse, work, reads } = await warmFunction();
    if (rows) await add(rows);
    if (rows !== undefined) await analyse();
    // The server settles on a plan at the sixth call.
    for (let call = 0; call < 7; call++) await add(1).then(work);
    await add(BURST);
    const written = 2 * ((rows ?? 0) + 7 + 7 + BURST);
    const before = await reads(written);

    await work();

    const after = Object.entries(await reads(written + 2));
    expect(after.filter(([name, n]) => n - (before[name] ?? 0) > BURST / 3)).toEqual([]);
  },
);

test.each(quietTimes)(
  'a batch reads a few rows for each of its messages: tables $tables',
  async ({ rows }) => {
    const { add, addForBatches, analyse, batches, reads } = await warmFunction();
    if (rows) await addForBatches(rows);
    if (rows !== undefined) await analyse();
    for (let call = 0; call < 7; call++) await addForBatches(6).then(() => batches(100));
    await addForBatches(2 * BURST).then(() => add(1));
    const before = await reads(2);

    // Small, because other sessions can keep dead index entries alive, and those count as reads too.
    await batches(10).then(() => batches(10));

    await add(1);
    const after = Object.entries(await reads(4));
    expect(after.filter(([name, n]) => n - (before[name] ?? 0) > BURST / 2)).toEqual([]);
  },
);

describe.each(['itself', 'a wrapper'] as const)('given the pool %s', (given) => {
  test.each(quietTimes)(
    'ingest reads a few rows for each of its messages: tables $tables',
    async ({ rows }) => {
      const { add, analyse, database, inbox, reads } = await warmFunction();
      const wrapper = { query: database.query.bind(database), begin: database.begin.bind(database) };
      const store = given === 'itself' ? inbox : postgresInboxStore(wrapper);
      /** The second row repeats the first under a new key, which must go again. */
      function ingest(): Promise<unknown> {
        const row = inboxRow({ partitionKey: crypto.randomUUID() });
        return store.ingest([row, { ...row, partitionKey: crypto.randomUUID() }]);
      }
      if (rows) await add(rows);
      if (rows !== undefined) await analyse();
      for (let call = 0; call < 7; call++) await ingest();
      await add(BURST);
      const written = 2 * ((rows ?? 0) + BURST);
      const before = await reads(written);

      await ingest();

      await add(1);
      const after = Object.entries(await reads(written + 2));
      expect(after.filter(([name, n]) => n - (before[name] ?? 0) > BURST / 3)).toEqual([]);
    },
  );
});
