import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { FunctionHost } from '../../local/processes/host.ts';
import { engine } from '../support/engine/engine.ts';
import type { EngineDatabase } from '../support/engine/test-engine.ts';
import { not } from '../support/engine/values.ts';
import { inboxRow } from '../support/inbox-rows.ts';
import { until } from '../support/until.ts';

let db: EngineDatabase;
let host: FunctionHost;
let lines: string[];
beforeEach(async () => {
  db = await engine.createDatabase();
  lines = [];
  host = new FunctionHost({ onLog: (_, line) => lines.push(line) });
});
afterEach(async () => {
  await host.stop();
  await db.drop();
});

async function addFunction(
  entry: string,
  more: { timeoutMs: number; memoryMb?: number; concurrency?: number },
  env = {},
) {
  await host.add({
    name: 'handler',
    entry: fileURLToPath(new URL(`children/${entry}`, import.meta.url)),
    env: {
      RELAYBOX_DATABASE_URL: db.url,
      RELAYBOX_MESSAGE_LEASE_SECONDS: '2',
      RELAYBOX_LEASE_MARGIN_SECONDS: '1',
      ...env,
    },
    ...more,
  });
}

/** Sweeps until every message has ended, ignoring failed invocations. */
async function sweepUntilAllEnded(ms: number): Promise<void> {
  await until(
    async () => {
      await host.invoke('handler', {}).catch(() => undefined);
      return await db.count('inbox', { processed_at_utc: null });
    },
    (left) => left === 0,
    ms,
  );
}

describe('a handler killed by out of memory on one message of a batch of twenty', () => {
  it.each([
    ['inboxHandler', ''],
    ['inboxBatchHandler', 'yes'],
  ])(
    '%s: nineteen succeed once each, and the culprit ends Failed with a reason that names the lost leases',
    async (_, BATCHED) => {
      await db.inbox.ingest(
        Array.from({ length: 20 }, (_, n) =>
          inboxRow({
            payload: JSON.stringify({ n, killer: n === 7 }),
            partitionKey: BATCHED && n < 7 ? 'k' : null,
          }),
        ),
      );
      await addFunction('eats-memory.ts', { timeoutMs: 8_000, memoryMb: 64 }, { BATCHED });
      await sweepUntilAllEnded(80_000);
      const effects = (await db.effects.all()).map(Number);
      if (BATCHED) expect(effects.filter((n) => n < 7)).toEqual([0, 1, 2, 3, 4, 5, 6]);
      expect(effects.sort((a, b) => a - b)).toEqual(
        Array.from({ length: 20 }, (_, n) => n).filter((n) => n !== 7),
      );
      const columns = ['payload', 'state', 'last_error', 'retry_count'] as const;
      expect(await db.rows('inbox', { state: not(2) }, { columns })).toEqual([
        {
          payload: '{"n":7,"killer":true}',
          state: 3,
          last_error: expect.stringMatching(/lease/),
          retry_count: 2,
        },
      ]);
    },
  );
});

describe('a handler frozen inside its transaction', () => {
  const locks = engine.endsIdleTransactions
    ? 'its locks are gone within the lease'
    : 'its locks stay until it goes on';
  it(`${locks}, and its late commit changes nothing`, async () => {
    await db.sql({
      postgres: 'CREATE TABLE stock (n int, left_over int); INSERT INTO stock VALUES (1, 10)',
      sqlserver:
        'CREATE TABLE dbo.Stock ([N] INT, [LeftOver] INT); INSERT INTO dbo.Stock ([N], [LeftOver]) VALUES (1, 10)',
    });
    await db.inbox.ingest([inboxRow({ payload: '{"n":1}' })]);
    const timeoutMs = 10_000;
    await addFunction('freezes.ts', { timeoutMs: 600_000 }, { TIMEOUT_MS: String(timeoutMs) });
    const frozen = host.invoke('handler', {}).catch((error: unknown) => error);
    await until(
      () => lines,
      (seen) => seen.some((line) => line.includes('locks taken')),
      20_000,
    );
    const [pid] = host.pids('handler');
    const locked = writeStock();
    try {
      // Nothing kills the process early. If the locks are released, the server ended the transaction.
      if (engine.endsIdleTransactions) {
        // A lease outlasts its function's timeout.
        const idleMs = Number(/may idle for (\d+) ms/.exec(lines.join())?.[1]);
        expect(idleMs).toBeGreaterThan(0);
        expect(idleMs).toBeLessThan(timeoutMs - 500);
        await locked;
      } else expect(await Promise.race([locked, sleep(timeoutMs, 'locked')])).toBe('locked');
    } finally {
      process.kill(pid as number, 'SIGCONT');
    }
    // Once resumed, it carries on and finds that its transaction or its lease is gone.
    await locked;
    await frozen;
    await sweepUntilAllEnded(60_000);
    const [stock] = await db.sql({
      postgres: 'SELECT left_over FROM stock',
      sqlserver: 'SELECT [LeftOver] AS [left_over] FROM dbo.Stock',
    });
    expect(stock).toEqual({ left_over: 9 });
    expect(await db.effects.all()).toEqual(['1']);
    expect(await db.rows('inbox', {}, { columns: ['state'] })).toEqual([{ state: 2 }]);
  });
});

/** Waits for the row's lock. */
async function writeStock(): Promise<void> {
  await db.sql({
    postgres: 'UPDATE stock SET left_over = left_over WHERE n = 1',
    sqlserver: 'UPDATE dbo.Stock SET [LeftOver] = [LeftOver] WHERE [N] = 1',
  });
}
