/** A handler that takes a lock, and then freezes its process. */
import { writeSync } from 'node:fs';
import { Deadline } from '../../../shared/core/deadline.ts';
import { inboxHandlerFor } from '../../../shared/lambda/functions/inbox-handler.ts';
import { engine, run, writeEffect } from './engine.ts';

const handle = inboxHandlerFor(engine)<{ n: number }>(
  { messageType: 'order.placed', maxRetries: 5 },
  async ({ payload, attempt }, { tx }) => {
    const sell = {
      postgres: 'UPDATE stock SET left_over = left_over - 1 WHERE n = $1',
      sqlserver: 'UPDATE dbo.Stock SET [LeftOver] = [LeftOver] - 1 WHERE [N] = @p1',
    };
    await run(tx, sell, [payload.n]);
    await writeEffect(tx, String(payload.n));
    if (attempt > 1) return;
    if (engine.name === 'postgres') {
      const { rows } = await tx.query(
        "SELECT setting FROM pg_settings WHERE name = 'idle_in_transaction_session_timeout'",
        [],
      );
      writeSync(1, `may idle for ${rows[0]?.['setting']} ms\n`);
    }
    writeSync(1, 'locks taken\n');
    process.kill(process.pid, 'SIGSTOP');
  },
);

/** It has less time than its host allows, so it can stay frozen past its timeout without being killed. */
export function handler(event: unknown): Promise<unknown> {
  const deadline = Deadline.in(Number(process.env['TIMEOUT_MS']));
  return handle(event, { getRemainingTimeInMillis: () => deadline.remainingMs() });
}
