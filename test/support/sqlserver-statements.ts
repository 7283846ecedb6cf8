import type { Database, DatabaseResult } from '../../shared/engines/sqlserver/driver/database.ts';
import { sqlServerNames } from '../../shared/engines/sqlserver/names.ts';
import { sqlServerOutboxStore } from '../../shared/engines/sqlserver/outbox/store.ts';
import { sqlServerProducer } from '../../shared/engines/sqlserver/producer.ts';
import { claimedMessage } from '../../shared/outbox/store/rows.ts';
import type { ClaimedOutboxMessage } from '../../shared/outbox/store/store.ts';
import { asClaimed } from '../../shared/outbox/store/store.ts';
import { outboxRow } from '../../shared/store-suite/outbox/harness.ts';

/** A statement as it was sent. */
export interface Sent {
  readonly by: string;
  readonly text: string;
  readonly values: readonly unknown[];
  /** The same for all batches of one transaction. Absent on autocommit. */
  readonly transaction?: string | undefined;
}

/** Names that must be quoted, and that would end a literal. */
export const names = sqlServerNames({ schema: 'my "app"', outboxTable: "o'brien", inboxTable: 'In box' });
const usualNames = names;

/** In each value that is sent, so that a value in a text is found. */
export const MARK = 'marked-value';

/** Makes the answer to a statement, from the rows that it would get otherwise. */
export type Answering = (statement: Sent, rows: Record<string, unknown>[]) => DatabaseResult;

export const asGiven: Answering = (_, rows) => ({ rows, sets: [rows] });

/** A database that answers nothing and remembers what it was asked. */
export function recording(
  by: string,
  sent: Sent[],
  rows: Record<string, unknown>[] = [],
  answering = asGiven,
): Database {
  return {
    async query(text, values = []) {
      sent.push({ by, text, values });
      return answering({ by, text, values }, rows);
    },
  };
}

/** Every statement of the outbox, as the store and the producer send them. */
export async function outboxStatements(names = usualNames, answering = asGiven): Promise<readonly Sent[]> {
  const sent: Sent[] = [];
  const run = async (
    by: string,
    work: (store: ReturnType<typeof sqlServerOutboxStore>) => Promise<unknown>,
    rows: Record<string, unknown>[] = [],
  ): Promise<void> => {
    await work(sqlServerOutboxStore(recording(by, sent, rows, answering), names));
  };
  const lease = { destination: `lane ${MARK}`, token: `token ${MARK}`, buckets: [3, 7] };
  const options = { leaseMs: 30_000, afterSuccess: 'keep', onFailedKey: 'block' } as const;
  const message = claimed();
  const row = outboxRow({ partitionKey: MARK, tenant: MARK, payload: `"${MARK}"` });
  const probe = { destination: MARK, token: MARK, failures: 1, tried: [MARK] };

  await run('add', (store) => store.add([row]));
  await sqlServerProducer(names).insert(recording('producer add', sent, [], answering), [row], {
    serializeKeys: true,
  });
  const kind = { id: row.id, destination: MARK, type: MARK, tenant: MARK };
  await sqlServerProducer(names).kindsOf?.(
    recording('producer kinds', sent, [kind], answering),
    [row.id],
    true,
  );
  await run('survey', (store) => store.survey({ failedKeys: true }));
  await run('lease', (store) => store.lease({ destination: MARK, limit: 8, leaseMs: 30_000 }));
  await run('lease named', (store) =>
    store.lease({ destination: MARK, limit: 8, leaseMs: 30_000, buckets: [1] }),
  );
  await run('read', (store) => store.read(lease, { limit: 50, maxBytes: 1000, except: [MARK] }));
  await run('read only', (store) => store.read(lease, { limit: 50, maxBytes: 1000, only: [MARK] }));
  await run('hold', (store) => store.read(lease, { limit: 50, maxBytes: 1000 }), [blockedRow()]);
  for (const afterSuccess of ['keep', 'delete', 'archive'] as const) {
    const settlement = { published: [message], failed: [], rejected: [] };
    await run(`settle ${afterSuccess}`, (store) =>
      store.settle(lease, settlement, { ...options, afterSuccess }),
    );
  }
  for (const onFailedKey of ['block', 'skip'] as const) {
    const settlement = {
      published: [],
      failed: [{ message, reason: MARK, retryInSeconds: 1.5 }],
      rejected: [{ message: claimed(), reason: MARK }],
    };
    await run(`settle failed ${onFailedKey}`, (store) =>
      store.settle(lease, settlement, { ...options, onFailedKey }),
    );
  }
  await run('settle and unpark', (store) => {
    const head = claimedMessage(MARK, { ...blockedRow(), blocked: 0 });
    return store.settle(lease, { published: [head], failed: [], rejected: [] }, options);
  });
  await run('release', (store) => store.release(lease));
  await run('open lane', (store) =>
    store.markUnavailable({ destination: MARK, reason: MARK, pauseSeconds: 5, tried: [MARK] }),
  );
  await run('take probe', (store) => store.takeProbe({ destination: MARK, leaseMs: 1000 }));
  await run('probe passed', (store) => store.probePassed(probe));
  await run('probe failed', (store) =>
    store.probeFailed(probe, { reason: MARK, pauseSeconds: 5, tried: [MARK] }),
  );
  await run('probe abandoned', (store) => store.probeAbandoned(probe));
  await run('record cycle', (store) => store.recordCycle([MARK], 120));
  for (const sample of ['newest', 'random'] as const) {
    await run(`sample ${sample}`, (store) =>
      store.read(lease, {
        limit: 1,
        maxBytes: 1000,
        sample,
        except: [MARK],
        ...(sample === 'newest' && { from: '7' }),
      }),
    );
  }
  for (const onFailedKey of ['block', 'skip'] as const) {
    await run(`key policy ${onFailedKey}`, (store) =>
      store.applyKeyPolicy(lease, { ...options, onFailedKey }),
    );
  }
  return sent;
}

function claimed(): ClaimedOutboxMessage {
  return asClaimed({
    id: MARK,
    destination: MARK,
    bucket: 3,
    sequence: '1',
    messageType: MARK,
    payload: MARK,
    payloadBytes: MARK.length,
    headers: {},
    correlationId: null,
    partitionKey: MARK,
    retryCount: 0,
    maxRetries: 5,
    replay: 0,
  });
}

/** As the read answers a row behind a blocked one. */
function blockedRow(): Record<string, unknown> {
  return {
    id: MARK,
    message_type: MARK,
    headers: null,
    correlation_id: null,
    partition_key: MARK,
    sequence: '1',
    retry_count: 0,
    max_retries: 5,
    bucket: 3,
    blocked: 1,
    overtakes: 0,
    payload: MARK,
    count: 0,
  };
}

/** A statement without its texts in quotes, comments and bracketed names, which are put as `[]` and `''`. */
export function bare(text: string): string {
  return text.replace(/--[^\n]*|N?'(?:[^']|'')*'|\[(?:[^\]]|\]\])*\]/g, (piece) => {
    if (piece.startsWith('--')) return '';
    return piece.startsWith('[') ? '[]' : "''";
  });
}
