import { randomUUID } from 'node:crypto';
import {
  closeConnections,
  createIngest,
  type InboxHandlerFunction,
  type SqsRecord,
} from '../../../shared/lambda/postgres/index.ts';
import { readSettings } from '../../../shared/lambda/settings/environment.ts';
import { type Bench, chunks, payload, perSecond, poolFor, tidy, upTo } from '../scenario.ts';
import { checkEffects, createEffects } from './effects.ts';
import { messageType } from './handlers.ts';

/** Numbered messages as they arrive from SQS, dealt out to `keys` keys and to the types. */
export function records(count: number, keys = 0, types: readonly string[] = [messageType]): SqsRecord[] {
  return upTo(count).map((n) => ({
    messageId: randomUUID(),
    body: JSON.stringify({ ...payload, n }),
    messageAttributes: {
      'relaybox-id': { stringValue: randomUUID() },
      'relaybox-type': { stringValue: types[n % types.length] },
      ...(keys > 0 && { 'relaybox-partition-key': { stringValue: `key-${n % keys}` } }),
    },
  }));
}

/** Throws if a function's response asks SQS for a redelivery. */
function assertAccepted(response: { readonly batchItemFailures?: readonly unknown[] }): void {
  if (response.batchItemFailures?.length !== 0)
    throw new Error(`A function did not accept all its records: ${JSON.stringify(response)}`);
}

/** A database with an inbox. Functions with its `settings` reach it over the network, unless `direct` is set. */
export async function benchInbox(bench: Bench, { direct = false } = {}) {
  const url = await bench.database();
  const admin = poolFor(bench, url);
  bench.defer(closeConnections);
  await createEffects(admin);
  const environment = {
    RELAYBOX_DATABASE_URL: direct ? url : bench.network.to(url),
    RELAYBOX_INBOX_SOURCE: 'shop',
  };
  const settings = readSettings(environment);
  const ingest = createIngest({ settings });

  async function fill(count: number, keys = 0): Promise<void> {
    for (const Records of chunks(records(count, keys), 2_000)) assertAccepted(await ingest({ Records }));
    await tidy(admin);
  }

  /** Returns the rate of one invocation on a new backlog, and checks its effects. */
  async function drain(
    handler: InboxHandlerFunction,
    count: number,
    { keys = 0, fails = (_n: number): boolean => false } = {},
  ): Promise<number> {
    await fill(count, keys);
    const rate = await perSecond(count, () => handler({ sweep: true }));
    const good = upTo(count).filter((n) => !fails(n));
    await checkEffects(admin, good, keys);
    return rate;
  }

  /** A contender. A short drain first opens the connections and warms up the code. */
  async function rateOf(...[handler, count, options]: Parameters<typeof drain>) {
    await drain(handler, count / 10, options);
    return () => drain(handler, count, options);
  }

  /** Holds a snapshot until the scenario ends, as a long report or a dump does. */
  async function holdSnapshot(): Promise<void> {
    const report = await admin.connect();
    bench.defer(() => report.release(true));
    await report.query('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1');
  }

  return { admin, environment, settings, fill, drain, rateOf, holdSnapshot };
}
