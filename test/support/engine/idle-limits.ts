import { expect, onTestFinished } from 'vitest';
import { shortenIdleLimit } from '../../../shared/engines/postgres/inbox/keys.ts';
import { keyLimits } from '../../../shared/inbox/store/locked-keys.ts';
import { settlingLimits } from '../../../shared/inbox/store/settle.ts';
import { LONG_MS } from '../patience.ts';
import type { TestTx } from './test-engine.ts';

/**
 * PostgreSQL ends a session that holds a key's lock and is idle for 5 s, and no option changes that. This makes the
 * limit long until the test ends.
 */
export function allowIdleKeyLocks(): void {
  const { idleMs } = settlingLimits;
  const { text } = shortenIdleLimit;
  const setTo = (ms: number): void => {
    Object.assign(settlingLimits, { idleMs: ms });
    Object.assign(keyLimits, { idleMs: ms });
    Object.assign(shortenIdleLimit, { text: text.replace(String(idleMs), String(ms)) });
  };
  setTo(LONG_MS);
  onTestFinished(() => setTo(idleMs));
}

/** Asserts that PostgreSQL lets the transaction idle for this long, and lets that time run out now. */
export async function reachIdleLimit(tx: TestTx, ms: number): Promise<void> {
  const name = 'idle_in_transaction_session_timeout';
  const { rows } = await tx.query('SELECT setting::int AS ms FROM pg_settings WHERE name = $1', [name]);
  expect(rows).toEqual([{ ms }]);
  await tx.query(`SET LOCAL ${name} = 1`, []);
}
