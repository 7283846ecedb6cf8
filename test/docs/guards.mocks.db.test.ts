/** Sends the same inputs through every way in. What happens is the table of test/docs/guards.md. */
import { afterAll, expect, it, vi } from 'vitest';
import type { Logger, Telemetry } from '../../shared/core/telemetry.ts';
import { warnOnce } from '../../shared/core/warn.ts';
import { messageId, parseJson } from '../../shared/index.ts';
import { ingestFor } from '../../shared/lambda/functions/ingest.ts';
import { sqsConsumerFor } from '../../shared/lambda/functions/sqs-consumer.ts';
import { withTransactionFor } from '../../shared/lambda/functions/with-transaction.ts';
import { closeConnections } from '../../shared/lambda/runtime/connections.ts';
import { HARNESS } from '../../shared/lambda/runtime/harness.ts';
import { readSettings } from '../../shared/lambda/settings/environment.ts';
import { withMessageContext } from '../../shared/message/context.ts';
import { lambdaContext } from '../../shared/testing/events.ts';
import { engine } from '../support/engine/engine.ts';
import { openInbox } from '../support/engine/inbox.ts';
import { lambdaEngine } from '../support/engine/lambda.ts';
import { expectTables } from '../support/tables.ts';

// The real one speaks once per process, and here each way in must speak for itself.
vi.mock('../../shared/core/warn.ts');

const db = await engine.createDatabase();
afterAll(() => closeConnections().then(() => db.drop()));
const settings = readSettings({ RELAYBOX_DATABASE_URL: db.url, RELAYBOX_INBOX_SOURCE: 'shop' });
const withTransaction = withTransactionFor(lambdaEngine);

const usual = { id: '0190a3b4-0000-7000-8000-000000000001', messageType: 'paid', payload: { cents: 5 } };
const BODY = '{"order":731904428815560017,"exact":731904428815560200}';

interface Input {
  /** How the message differs from the usual one. */
  readonly change?: () => object;
  /** The usual message is sent first. */
  readonly again?: true;
  readonly hops?: number;
  readonly notInSql?: true;
}

const js = (change: () => object): Input => ({ change, notInSql: true });
const inputs: Readonly<Record<string, Input>> = {
  'a new message': {},
  'the same again': { again: true },
  'the same id with another payload': { again: true, change: () => ({ payload: { cents: 6 } }) },
  'the same id with another type': { again: true, change: () => ({ messageType: 'refunded' }) },
  'the 65th hop of a chain': { hops: 65 },
  'an empty type': { change: () => ({ messageType: '' }) },
  'a type of 201 characters': { change: () => ({ messageType: '€'.repeat(201) }) },
  'the type `relaybox.unreadable`': { change: () => ({ messageType: 'relaybox.unreadable' }) },
  'a control character in the type': { change: () => ({ messageType: 'paid\u0001' }) },
  'a key of 201 characters': { change: () => ({ partitionKey: 'k'.repeat(201) }) },
  'a number as the id': { change: () => ({ id: 7 }) },
  'the id `"undefined"`': { change: () => ({ id: String(undefined) }) },
  '`messageId()` with a missing part': js(() => ({ id: messageId('a', undefined as never) })),
  'a misspelt field': js(() => ({ partitonKey: 'k' })),
  '`NaN` in the payload': js(() => ({ payload: { cents: Number.NaN } })),
  'a Buffer in the payload': js(() => ({ payload: { file: Buffer.from('a') } })),
  'a 64-bit integer after `JSON.parse`': js(() => ({ payload: JSON.parse(BODY) })),
  'a 64-bit integer after `parseJson`': js(() => ({ payload: parseJson(BODY) })),
  // SQL Server's routine counts code units, which equal the bytes only for ASCII.
  'a payload of 2 MB': { change: () => ({ payload: ['a'.repeat(2_100_000)] }) },
};

/** Sends one message, and returns its outcome if the table does not show it. */
type Door = (message: () => never, hops: number, telemetry: Telemetry) => Promise<unknown>;

const contextOf = (telemetry: Telemetry) =>
  Object.assign(lambdaContext(), { [HARNESS]: { settings, telemetry } });

function eventOf(hops: number) {
  const attributes = { 'relaybox-id': 'sent', 'relaybox-type': 'sent', 'relaybox-hops': `${hops}` };
  const messageAttributes = Object.fromEntries(
    Object.entries(attributes).map(([name, stringValue]) => [name, { stringValue }]),
  );
  return { Records: [{ messageId: crypto.randomUUID(), body: BODY, messageAttributes }] };
}

/** Adds as the handler of the chain's previous message would. */
const adding = (hops: number, add: () => Promise<unknown>) =>
  withMessageContext({ headers: { 'relaybox-hops': `${hops - 1}` } }, add).then(
    () => undefined,
    (error) => (error.name === 'MessageRefused' ? 'refused' : Promise.reject(error)),
  );

const ROUTINE = {
  postgres: 'SELECT relaybox_add($1, $2, $3, id => $4::text::uuid, partition_key => $5)',
  sqlserver: 'EXEC relaybox_add @p1, @p2, @p3, @id = @p4, @partition_key = @p5',
};

const doors = {
  async ingest(mapping, hops, telemetry) {
    await ingestFor(lambdaEngine)({ mapping, settings })(eventOf(hops), contextOf(telemetry));
  },
  async sqsConsumer(mapping, hops, telemetry) {
    const handle = vi.fn();
    const consumer = sqsConsumerFor(lambdaEngine)({ mapping, raw: true }, handle);
    const { batchItemFailures } = await consumer(eventOf(hops), contextOf(telemetry));
    if (batchItemFailures.length > 0) return 'left on the queue';
    return handle.mock.calls.length > 0 ? 'handled' : 'skipped';
  },
  inbox: (message, hops, telemetry) =>
    adding(hops, () =>
      withTransaction(({ inbox }) => inbox.add({ source: 'shop', ...(message() as typeof usual) }), {
        context: contextOf(telemetry),
      }),
    ),
  outbox: (message, hops, telemetry) =>
    adding(hops, () =>
      withTransaction(({ outbox }) => outbox.add({ destination: 'd', ...(message() as typeof usual) }), {
        context: contextOf(telemetry),
      }),
    ),
  sql(message) {
    const { id, messageType, payload, partitionKey = null } = message() as Record<string, unknown>;
    const values = ['d', messageType, JSON.stringify(payload), id, partitionKey];
    return withTransaction(({ tx }) => db.sqlWithin(tx, ROUTINE, values), { settings }).then(
      () => undefined,
      () => 'refused',
    );
  },
} satisfies Record<string, Door>;

const ownTransaction =
  (withTelemetry: boolean): Door =>
  (message, hops, telemetry) =>
    adding(hops, async () => {
      // This can throw, which must leave no transaction open.
      const given = { source: 'shop', ...(message() as typeof usual) };
      const { tx, commit, rollback } = await db.begin();
      const inbox = openInbox(withTelemetry ? { telemetry } : {});
      await inbox.add(tx, given).then(commit, async (error) => {
        await rollback();
        throw error;
      });
    });

async function observe(door: Door, { change, again, hops = 1, notInSql }: Input): Promise<string> {
  if (notInSql && door === doors.sql) return '–';
  const seen = { counts: new Set<string>(), logs: new Set<string>() };
  const log = (level: keyof Logger) => () => void seen.logs.add(`logs ${level}`);
  const telemetry: Telemetry = {
    logger: { debug() {}, info: log('info'), warn: log('warn'), error: log('error') },
    count: (metric) => metric !== 'HandlerMs' && seen.counts.add(`\`${metric}\``),
  };
  await db.clear();
  if (again) await door(() => usual as never, 1, telemetry);
  for (const kind of Object.values(seen)) kind.clear();
  vi.mocked(warnOnce).mockClear();
  const told = await door(() => ({ ...usual, ...change?.() }) as never, hops, telemetry);
  const added = [...(await db.rows('inbox')), ...(await db.rows('outbox'))][again ? 1 : 0];
  const outcome = told ?? (added ? (added.state === 3 ? 'Failed' : 'stored') : 'skipped');
  const warns = vi.mocked(warnOnce).mock.calls.length > 0 ? ['warns'] : [];
  return [outcome, ...seen.counts, ...seen.logs, ...warns].join(', ');
}

it('every way of adding a message checks, logs and counts as test/docs/guards.md says', async () => {
  const rows: string[][] = [];
  for (const [name, input] of Object.entries(inputs)) {
    const row = [name];
    for (const door of Object.values(doors)) row.push(await observe(door, input));
    expect(await observe(ownTransaction(true), input), name).toBe(row[3]);
    rows.push(row);
  }
  await expectTables('test/docs/guards.md', { '| Input | Ingest |': rows });
});

it.each([
  ['the same again', 'skipped'],
  ['the same id with another payload', 'skipped, warns'],
  ['the 65th hop of a chain', 'Failed, warns'],
])('an inbox without telemetry, given %s: %s', async (name, expected) => {
  expect(await observe(ownTransaction(false), inputs[name] as Input)).toBe(expected);
});
