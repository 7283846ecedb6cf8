/** Tracers wrap `client.query`. Relaybox sends the same under them, or stops before anything commits. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { context, trace } from '@opentelemetry/api';
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks';
import { PgInstrumentation } from '@opentelemetry/instrumentation-pg';
import { InMemorySpanExporter, SimpleSpanProcessor, TracerProvider } from '@opentelemetry/sdk-trace';
import pg from 'pg';
import { afterAll, afterEach, assert, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { connect } from '../../../../../shared/engines/postgres/driver/connections.ts';
import { postgresInboxStore } from '../../../../../shared/engines/postgres/inbox/store.ts';
import { postgresOutboxStore } from '../../../../../shared/engines/postgres/outbox/store.ts';
import { closeConnections } from '../../../../../shared/lambda/runtime/connections.ts';
import { postgres } from '../../../../support/engine/postgres.ts';
import { tour } from '../../../../support/engine/tour.ts';
import { claimRequest, inboxRow, limits } from '../../../../support/inbox-rows.ts';

const db = await postgres.createDatabase();
beforeEach(() => db.clear());
afterEach(() => closeConnections().then(() => vi.restoreAllMocks()));
afterAll(() => db.drop());

const spans = new InMemorySpanExporter();
const provider = new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter: spans })] });
const hooks = { requestHook: vi.fn(), responseHook: vi.fn(), connectionHook: vi.fn() };
const instrumentation = new PgInstrumentation({
  ...hooks,
  addSqlCommenterCommentToQueries: true,
  enableTraceContextPropagation: true,
  enhancedDatabaseReporting: true,
  ignoreConnectSpans: true,
  requireParentSpan: true,
});
instrumentation.setTracerProvider(provider);
// It patches `pg` when that is required, and `pg` is already loaded.
createRequire(import.meta.url)('pg');
instrumentation.disable();

const refused = { code: 'RELAYBOX_CONFIGURATION' };

/** Replaces each query object that `pg` gets. */
function wrap(change: (query: pg.QueryConfig & { callback?: unknown }) => object): Disposable {
  const { query } = pg.Client.prototype;
  return vi.spyOn(pg.Client.prototype, 'query').mockImplementation(function (
    this: unknown,
    first: unknown,
    ...rest: unknown[]
  ) {
    return Reflect.apply(query, this, [
      typeof first === 'string' ? first : change(first as pg.QueryConfig),
      ...rest,
    ]);
  } as never);
}

function open(url: string) {
  const database = connect({ url }, { max: 1 });
  onTestFinished(() => database.end());
  return database;
}

describe.each([
  { route: 'a direct connection', url: db.url },
  { route: 'a pooler', url: `${db.url}?pgbouncer=true` },
])('on $route', ({ url }) => {
  /** Takes every function through its paths, and a keyed message through ingest and its mark. Returns what reached the wire. */
  async function wholePath(): Promise<string[]> {
    await tour(db, () => url);
    await db.clear();
    using parse = vi.spyOn(pg.Connection.prototype, 'parse');
    const store = postgresInboxStore(open(url));
    await store.ingest([inboxRow({ partitionKey: 'k' })]);
    const [message] = (await store.claim(claimRequest())).messages;
    assert(message);
    const transaction = await store.begin(limits);
    assert(await store.markProcessed(transaction, message));
    await transaction.commit();
    const sent = parse.mock.calls.map(([{ text }]) => text);
    expect(sent).toContainEqual(expect.stringContaining('pg_catalog, pg_temp'));
    expect(sent).toContainEqual(expect.stringMatching(/^SELECT FROM \S+inbox_keys.* FOR UPDATE$/));
    return sent;
  }

  test("everything works under OpenTelemetry's instrumentation with all its options", async () => {
    spans.reset();
    context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
    instrumentation.enable();
    onTestFinished(() => {
      instrumentation.disable();
      context.disable();
    });

    const parent = trace.setSpan(context.active(), provider.getTracer('test').startSpan('invocation'));
    const sent = await context.with(parent, wholePath);

    expect(sent).toContainEqual(expect.stringMatching(/INSERT INTO.*traceparent/s));
    const traced = spans.getFinishedSpans().map(({ attributes }) => attributes['db.query.text']);
    expect(traced).toContainEqual(expect.stringContaining('AS next_type'));
    expect(hooks.responseHook).toHaveBeenCalled();
  });

  test('everything works under a wrapper that copies query objects', async () => {
    using _ = wrap((query) => ({ ...query }));
    await wholePath();
  });

  describe.each([
    {
      kept: 'text, values and callback',
      strip: ({ text, values, name, callback }) => ({ text, values, name, callback }),
    },
    { kept: 'text and values', strip: ({ text, values }) => ({ text, values }) },
  ] satisfies { kept: string; strip: Parameters<typeof wrap>[0] }[])(
    'under a wrapper that keeps only $kept',
    ({ strip }) => {
      test('a write on autocommit is refused, and does not run', async () => {
        {
          using _ = wrap(strip);
          await expect(postgresInboxStore(open(url)).ingest([inboxRow()])).rejects.toMatchObject(refused);
          await expect(postgresOutboxStore(open(url)).survey()).rejects.toMatchObject(refused);
        }
        expect(await db.count('inbox')).toBe(0);
      });

      test("the Processed mark is refused without its key's lock, and the transaction cannot commit", async () => {
        await db.inbox.ingest([inboxRow({ partitionKey: 'k' })]);
        const store = postgresInboxStore(open(url));
        const [message] = (await store.claim(claimRequest())).messages;
        assert(message);
        const transaction = await store.begin(limits);
        await transaction.tx.query("INSERT INTO effects (id) VALUES ('written')");
        {
          using _ = wrap(strip);
          await expect(store.markProcessed(transaction, message)).rejects.toMatchObject(refused);
        }
        await expect(transaction.commit()).rejects.toThrow();
        expect(await db.effects.all()).toEqual([]);
        expect(await db.count('inbox', { state: 1 })).toBe(1);
      });
    },
  );
});

test('a pg that lacks a private part is refused at the first connection, with the name of that part', async () => {
  const prototype = pg.Query.prototype as { _getRows?: unknown };
  const { _getRows } = prototype;
  prototype._getRows = undefined;
  const failure = await open(db.url)
    .query('SELECT 1')
    .catch((error: unknown) => error);
  prototype._getRows = _getRows;
  expect(failure).toMatchObject({ ...refused, message: expect.stringContaining('Query._getRows') });
});

test('pg-native, forced for all of pg, is refused by name', async () => {
  // The real module needs a compiler. `pg` wraps this stand-in in its real native client, which never gets to connect.
  const modules = mkdtempSync(join(tmpdir(), 'relaybox-native-'));
  onTestFinished(() => rmSync(modules, { recursive: true }));
  writeFileSync(join(modules, 'pg-native.js'), "module.exports = require('node:events');");
  const script = `import { connect } from './shared/engines/postgres/driver/connections.ts';
    await connect({ url: '${db.url}' }).query('SELECT 1').catch(({ code, message }) => console.log(code, message));`;
  const env = { ...process.env, NODE_PATH: modules, NODE_PG_FORCE_NATIVE: '1' };
  const printed = execFileSync(process.execPath, ['--input-type=module', '-e', script], {
    env,
    encoding: 'utf8',
  });
  expect(printed).toMatch(/^RELAYBOX_CONFIGURATION .*NODE_PG_FORCE_NATIVE/);
});
