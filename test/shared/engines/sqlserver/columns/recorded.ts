/** Runs SQL Server's code on a stand-in that answers each statement with exactly the columns that it selects. */
import { addRows, cancelRow, readStatuses } from '../../../../../shared/engines/sqlserver/inbox/add.ts';
import { ingestRows } from '../../../../../shared/engines/sqlserver/inbox/ingest.ts';
import { sqlServerOperations } from '../../../../../shared/engines/sqlserver/operations/operations.ts';
import { sqlServerOutboxStore } from '../../../../../shared/engines/sqlserver/outbox/store.ts';
import { appliedSteps } from '../../../../../shared/engines/sqlserver/schema/migration-steps.ts';
import { copyingTriggers } from '../../../../../shared/engines/sqlserver/schema/triggers.ts';
import { inboxRow } from '../../../../../shared/store-suite/inbox/harness.ts';
import { everything, inboxStatements, recording } from '../../../../support/sqlserver-inbox-statements.ts';
import {
  type Answering,
  names,
  outboxStatements,
  type Sent,
} from '../../../../support/sqlserver-statements.ts';
import { Batch } from './batch.ts';
import { migratedTables } from './schema.ts';

export const tables = migratedTables(names);

const batches = new Map<string, Batch>();

export function batchOf(text: string): Batch {
  const batch = batches.get(text) ?? new Batch(text, tables);
  batches.set(text, batch);
  return batch;
}

/** A column that some code has read, although its statement does not select it. */
export interface Miss {
  readonly by: string;
  readonly column: string;
  /** The file that called for it. */
  readonly reader: string;
}

/** Answers one row for each result of a statement, and notes each read of a column that the row lacks. */
export function selectedOnly(misses: Miss[] = []): Answering {
  return ({ by, text }, [given]) => {
    // A claim returns `has_tenants` in place of its other results.
    const results = batchOf(text).results.filter(([first]) => first !== 'has_tenants');
    const sets = results.map((columns) => {
      const row = Object.fromEntries(columns.map((name) => [name, given?.[name] ?? everything[name] ?? 1]));
      const get = (_: unknown, column: string): unknown => {
        // `await` asks every object for `then`.
        if (!(column in row) && column !== 'then') misses.push({ by, column, reader: caller() });
        return row[column];
      };
      return [new Proxy(row, { get })];
    });
    return { rows: sets.at(-1) ?? [], sets };
  };
}

function caller(): string {
  const files = new Error().stack?.match(/(?<!test\/)shared\/[\w/-]+\.ts(?=:)/g) ?? [];
  return files.find((file) => file !== 'shared/operations/port/rows.ts') ?? '';
}

/** Every statement once. The usual answers and these lead down different paths, so the recorders run with both. */
export async function allStatements(misses: Miss[]): Promise<Sent[]> {
  const answering = selectedOnly(misses);
  const sent = [
    ...(await outboxStatements(names)),
    ...(await outboxStatements(names, answering)),
    ...(await inboxStatements(names)),
    ...(await inboxStatements(names, answering)),
    ...(await otherStatements(answering)),
  ];
  // The calls of one procedure differ only in their JSON.
  const kindOf = ({ by, text }: Sent): string => (text.startsWith('EXEC ') ? by + text : text);
  return [...Map.groupBy(sent, kindOf).values()].flatMap((same) => same.slice(0, 1));
}

/** What the recorders leave out, because the tests of locks and plans have no use for it. */
async function otherStatements(answering: Answering): Promise<Sent[]> {
  const sent: Sent[] = [];
  const database = (by: string, answer = answering) => recording(() => by, sent, [], answer);

  const message = inboxRow({ partitionKey: 'k' });
  await addRows(database('inbox.add'), names, [message], {
    alsoLock: [{ ...message, partitionKey: 'other' }],
  });

  await addRows(database('inbox.add with a delay'), names, [
    { ...inboxRow(), delaySeconds: 1, sendAt: '2030-01-01T00:00:00.000Z' },
  ]);
  await addRows(database('inbox.add with a jobKey'), names, [
    { ...message, job: 'yields', keepsTime: true, replayOf: ['1'] },
  ]);
  await cancelRow(database('inbox.cancel with a jobKey'), names, {
    consumer: '',
    source: 's',
    partitionKey: 'k',
    replayOf: ['1'],
  });
  await cancelRow(database('inbox.cancel'), names, { consumer: '', source: 's', externalMessageId: 'i' });
  await readStatuses(database('inbox.get'), names, [{ consumer: '', source: 's', externalMessageId: 'i' }]);
  await readStatuses(database('inbox.get with a jobKey'), names, [
    { consumer: '', source: 's', partitionKey: 'k' },
  ]);

  const duplicate = Object.assign(new Error('Duplicate key'), { number: 2601 });
  const refusing = database('ingest beside the legacy index', (statement, rows) => {
    if (statement.text.includes('INSERT')) throw duplicate;
    return answering(statement, rows);
  });
  await ingestRows(refusing, names, [message]).catch(() => undefined);

  const source = database('list a queue');
  const { operations } = sqlServerOperations({
    source,
    tables: names.plain,
    leases: sqlServerOutboxStore(source),
  });
  for (const box of ['outbox', 'inbox'] as const)
    await operations.list({ box, state: 'queued', sort: ['sequence'], limit: 1 });

  await copyingTriggers(database('triggers that copy rows'), [names.inbox]);
  await appliedSteps(database('applied steps'), names).catch(() => undefined);
  return sent;
}
