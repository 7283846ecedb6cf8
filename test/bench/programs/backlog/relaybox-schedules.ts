import { inboxBatchHandler, inboxHandler } from '../../../../shared/lambda/postgres/index.ts';
import { cron } from '../../../../shared/schedule/index.ts';
import { CONNECTIONS, type Numbered, statementPerBatch } from '../../contenders/effects.ts';
import { messageType } from '../../contenders/handlers.ts';
import { serve, timed } from './serve.ts';

interface Tenant extends Numbered {
  readonly pattern: string;
  readonly zone: string;
}

const batchSize = Number(process.env['BATCH_SIZE']);
const options = {
  messageType,
  parallelism: CONNECTIONS,
  schedule: ({ pattern, zone }: Tenant) => cron(pattern, zone),
};
const handler =
  batchSize === 1
    ? inboxHandler<Tenant>(options, async ({ payload }, { tx }) => {
        await statementPerBatch((text, values) => tx.query(text, values), [payload.n]);
      })
    : inboxBatchHandler<Tenant>({ ...options, batchSize }, async (runs, { tx }) => {
        const numbers = runs.map(({ payload }) => payload.n);
        await statementPerBatch((text, values) => tx.query(text, values), numbers);
      });

serve(() => timed(() => handler({ sweep: true })));
