import assert from 'node:assert/strict';
import { postgresInbox } from '../../../shared/engines/postgres/index.ts';
import type { Kind } from '../programs/backlog/relaybox.ts';
import type { Speed } from '../report.ts';
import { type Bench, chunks, payload, tidy, upTo } from '../scenario.ts';
import { checkEffects, type Per } from './effects.ts';
import { messageType } from './handlers.ts';
import { inTransaction } from './hosts.ts';
import { benchInbox, records } from './inbox.ts';
import { startWorker } from './worker-process.ts';

/** A contender: one instance of a function, bundled as the construct does it, over the network. */
export async function relayboxSpeed(
  bench: Bench,
  kind: Kind,
  per: Per,
  count: number,
): Promise<() => Promise<Speed>> {
  const { admin, environment, fill } = await benchInbox(bench);
  const handle = startWorker(bench, 'relaybox', { ...environment, KIND: kind, STATEMENT_PER: per });
  return async () => {
    const events =
      kind === 'consumer' ? chunks(records(count), 100).map((Records) => ({ Records })) : undefined;
    if (!events) await fill(count);
    const speed = await handle({ count, events });
    await checkEffects(admin, upTo(count));
    return speed;
  };
}

/** The same for a backlog from `inbox.add`, of which each tenant has an equal part. With 0, no job has a tenant. */
export async function relayboxTenantSpeed(
  bench: Bench,
  kind: 'single' | 'batch',
  tenants: number,
  count: number,
): Promise<() => Promise<Speed>> {
  const { admin, environment } = await benchInbox(bench);
  const per: Per = kind === 'batch' ? 'batch' : 'message';
  const handle = startWorker(bench, 'relaybox', { ...environment, KIND: kind, STATEMENT_PER: per });
  const jobs = upTo(count).map((n) => ({
    messageType,
    payload: { ...payload, n },
    ...(tenants > 0 && { tenant: `tenant-${Math.floor((n * tenants) / count)}` }),
  }));
  const commit = inTransaction(admin, (client, all: typeof jobs) => postgresInbox().add(client, all));
  return async () => {
    await commit(jobs);
    const { rows } = await admin.query('SELECT count(DISTINCT tenant)::int AS stored FROM inbox_messages');
    assert.equal(rows[0].stored, tenants, 'The inbox must store each tenant');
    await tidy(admin);
    const speed = await handle({ count });
    await checkEffects(admin, upTo(count));
    return speed;
  };
}
