import type sql from 'mssql';
import { Deadline } from '../../../shared/core/deadline.ts';
import { within } from '../../../shared/core/time-limit.ts';
import { sqlNumber } from '../../../shared/engines/sqlserver/driver/connection-errors.ts';
import { connect, type SqlServerDatabase } from '../../../shared/engines/sqlserver/driver/connections.ts';
import { runRequest } from '../../../shared/engines/sqlserver/driver/executor.ts';
import type { SqlServerTransaction } from '../../../shared/engines/sqlserver/driver/transaction.ts';
import { sqlServerInboxStore } from '../../../shared/engines/sqlserver/inbox/store.ts';
import { sqlServerNames } from '../../../shared/engines/sqlserver/names.ts';
import { sqlServerOutboxStore } from '../../../shared/engines/sqlserver/outbox/store.ts';
import { sqlServerOutbox } from '../../../shared/engines/sqlserver/producer.ts';
import { SkippedKeys } from '../../../shared/inbox/store/skipped-keys.ts';
import type { FullInboxStore } from '../../../shared/inbox/store/store.ts';
import type { FullOutboxStore } from '../../../shared/outbox/store/store.ts';
import { claim, inboxRow } from '../../../shared/store-suite/inbox/harness.ts';
import { keyed, LANE } from '../../../shared/store-suite/outbox/harness.ts';
import type { Transaction } from '../../../shared/transaction/transaction.ts';

/** One question to a real server. */
export interface Check {
  readonly title: string;
  readonly expected: string;
  /** What to change if the server does something else. */
  readonly otherwise: string;
  /** Runs before the migration. */
  prepare?(lab: Lab): Promise<void>;
  /** Resolves to whether the server did as expected. `measured` has figures and no threshold. */
  run(lab: Lab): Promise<boolean | 'measured' | 'skipped'>;
}

/** How hard the checks work. */
export interface Effort {
  /** The rows in a big table. */
  readonly rows: number;
  /** How long each load test runs. */
  readonly seconds: number;
}

export const names = sqlServerNames();
export const limits = { idleMs: 600_000, lockMs: 60_000, statementMs: 60_000 };

/** A check's own database, the real stores on it, and a notebook. */
export class Lab {
  readonly url: string;
  readonly effort: Effort;
  readonly database: SqlServerDatabase;
  readonly outbox: FullOutboxStore;
  readonly inbox: FullInboxStore<SqlServerTransaction>;
  readonly seen: Record<string, unknown> = {};
  /** Query plans as XML. */
  readonly plans: string[] = [];
  readonly #open: Transaction<SqlServerTransaction>[] = [];

  constructor(url: string, effort: Effort) {
    this.url = url;
    this.effort = effort;
    this.database = connect({ url }, { max: 32, connectTimeoutMs: 30_000, queryTimeoutMs: 3_600_000 });
    this.outbox = sqlServerOutboxStore(this.database);
    this.inbox = sqlServerInboxStore(this.database);
  }

  /** Writes a value into the report, and returns it. */
  note<Value>(what: string, value: Value): Value {
    this.seen[what] = value;
    return value;
  }

  async rows(text: string, values: unknown[] = []): Promise<Record<string, unknown>[]> {
    return (await this.database.query(text, values)).rows;
  }

  /** How many deadlocks the whole server has had. */
  async deadlocks(): Promise<number> {
    const counter = `SELECT cntr_value AS [n] FROM sys.dm_os_performance_counters WHERE counter_name = N'Number of Deadlocks/sec' AND instance_name = N'_Total'`;
    return Number((await this.rows(counter))[0]?.['n']);
  }

  /** Begins a transaction that stays open until the check ends. */
  async open(batch?: string): Promise<Transaction<SqlServerTransaction>> {
    const transaction = await this.database.begin(limits);
    this.#open.push(transaction);
    if (batch) await transaction.tx.request().batch(batch);
    return transaction;
  }

  /** A producer that has added a message of the key and not committed. */
  async openProducer(partitionKey: string): Promise<Transaction<SqlServerTransaction>> {
    const transaction = await this.open();
    await sqlServerOutbox().add(transaction.tx, {
      destination: LANE,
      messageType: 'open',
      payload: {},
      partitionKey,
    });
    return transaction;
  }

  /** Runs work that must not wait for the open transactions, and notes the locks. Rejects after ten seconds. */
  async unblocked<Result>(work: () => Promise<Result>): Promise<Result> {
    try {
      return await within(10_000, work, 'The statement did not get its locks');
    } finally {
      const locks = await this.rows(`
SELECT l.request_session_id AS [session], l.resource_type AS [type], i.name AS [index], l.request_mode AS [mode], l.request_status AS [status], COUNT(*) AS [count]
FROM sys.dm_tran_locks AS l
LEFT JOIN sys.partitions AS p WITH (NOLOCK) ON p.hobt_id = l.resource_associated_entity_id
LEFT JOIN sys.indexes AS i WITH (NOLOCK) ON i.object_id = p.object_id AND i.index_id = p.index_id
WHERE l.resource_database_id = DB_ID() AND l.resource_type <> N'DATABASE'
GROUP BY l.request_session_id, l.resource_type, i.name, l.request_mode, l.request_status`);
      this.note('sys.dm_tran_locks', locks);
    }
  }

  /** Takes messages through both boxes with actual plans and STATISTICS IO on. Returns the pages read from our tables. */
  async trace(label: string): Promise<number> {
    const pages: Record<string, number> = {};
    const traced = (source: { request(): sql.Request }) => async (text: string, values?: unknown[]) => {
      const request = source.request().on('info', ({ message }: Error) => {
        const [, table, reads] = /^Table '((?:Outbox|Inbox)\w+)'.*? logical reads (\d+)/.exec(message) ?? [];
        if (table) pages[table] = (pages[table] ?? 0) + Number(reads);
      });
      const result = await runRequest(request, `SET STATISTICS XML, IO ON;${text}`, values);
      this.plans.push(...plansIn(result.sets));
      const sets = result.sets.filter((set) => plansIn([set]).length === 0);
      return { sets, rows: sets.at(-1) ?? [] };
    };
    const begin = async () => {
      const transaction = await this.database.begin(limits);
      return Object.assign(transaction, { executor: { query: traced(transaction.tx) } });
    };
    const database = { query: traced(await this.database.pool()), begin };
    await this.outbox.add(keyed(label, 10));
    await relay(sqlServerOutboxStore(database));
    const inbox = sqlServerInboxStore(database);
    await inbox.ingest([inboxRow(), inboxRow({ partitionKey: label })]);
    await handle(inbox);
    return Object.values(this.note(`STATISTICS IO, logical reads, ${label}`, pages)).reduce(
      (sum, n) => sum + n,
      0,
    );
  }

  /** Inserts `effort.rows` rows. The values are SQL, and may use the row's number `n`. */
  async fill(table: string, values: Record<string, string>): Promise<void> {
    const row = {
      Id: 'NEWID()',
      MessageType: "N'old'",
      Payload: "N'{}'",
      CreatedAtUtc: 'SYSDATETIMEOFFSET()',
      Sequence: '-n',
      ...values,
    };
    for (let done = 0; done < this.effort.rows; done += 50_000) {
      await this.rows(
        `INSERT INTO ${table} WITH (TABLOCK) ([${Object.keys(row).join('], [')}]) SELECT ${Object.values(row).join(', ')}
FROM (SELECT TOP (@p1) @p2 + ROW_NUMBER() OVER (ORDER BY (SELECT NULL)) AS n FROM sys.all_columns AS a, sys.all_columns AS b) AS numbers`,
        [Math.min(50_000, this.effort.rows - done), done],
      );
    }
  }

  /** Repeats the work on twenty workers, and notes what the server waited for. Returns the sum of the work's results. */
  async load(work: (worker: number) => Promise<number>): Promise<number> {
    const waits = `SELECT wait_type AS [type], wait_time_ms AS [ms] FROM sys.dm_os_wait_stats
WHERE wait_type IN (N'LCK_M_S', N'LCK_M_U', N'LCK_M_X', N'PAGELATCH_EX', N'PAGELATCH_UP', N'WRITELOG') ORDER BY 1`;
    const before = await this.rows(waits);
    const end = performance.now() + this.effort.seconds * 1000;
    const workers = Array.from({ length: 20 }, async (_, worker) => {
      let done = 0;
      do done += await work(worker);
      while (performance.now() < end);
      return done;
    });
    const done = (await Promise.all(workers)).reduce((sum, n) => sum + n, 0);
    const after = await this.rows(waits);
    this.note(
      'Waits',
      after.map(({ type, ms }, at) => ({ type, ms: Number(ms) - Number(before[at]?.['ms']) })),
    );
    return this.note(`Done in ${this.effort.seconds} s`, done);
  }

  async close(): Promise<void> {
    await Promise.all(this.#open.map((transaction) => transaction.destroy()));
    await this.database.end();
  }
}

/** The XML plans among result sets. */
export function plansIn(sets: readonly (readonly object[])[]): string[] {
  return sets
    .flat()
    .map((row) => String(Object.values(row)[0]))
    .filter((text) => text.startsWith('<ShowPlanXML'));
}

/** The number of the error that a call ends with. */
export function errorNumber(call: Promise<unknown>): Promise<number | undefined> {
  return call.then(() => undefined, sqlNumber);
}

/** Leases, reads and settles one batch. Returns the keys of its messages. */
export async function relay(outbox: FullOutboxStore): Promise<(string | null)[]> {
  const lease = await outbox.lease({ destination: LANE, limit: 64, leaseMs: 60_000 });
  if (lease === undefined) return [];
  const { messages } = await outbox.read(lease, { limit: 100, maxBytes: 1_000_000 });
  const options = { leaseMs: 60_000, afterSuccess: 'keep', onFailedKey: 'block' } as const;
  await outbox.settle(lease, { published: messages, failed: [], rejected: [] }, options);
  await outbox.release(lease);
  return messages.map(({ partitionKey }) => partitionKey);
}

/** Claims and marks one batch as a worker does, running `batch` as the handler. Returns the keys of its messages. */
export async function handle(
  inbox: FullInboxStore<SqlServerTransaction>,
  batch?: string,
): Promise<(string | null)[]> {
  const { messages } = await claim(inbox, { limit: 10 });
  for (const message of messages) {
    const transaction = await inbox.begin(limits);
    const skipped = new SkippedKeys([message], Deadline.in(10_000), new AbortController().signal);
    try {
      if (batch) await transaction.tx.request().batch(batch);
      if (!(await inbox.markProcessed(transaction, message, { skippedKeys: skipped })))
        throw new Error('The mark found no leased row.');
      await transaction.commit();
    } finally {
      await transaction.rollback();
    }
    await skipped.giveBack();
  }
  return messages.map(({ partitionKey }) => partitionKey);
}
