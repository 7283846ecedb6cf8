import pg from 'pg';
import { afterAll, expect, inject, test, vi } from 'vitest';
import { makeProgram } from '../../../../../cli/program.ts';
import {
  checkSchema,
  migrationSql,
  postgresNames,
  postgresOutboxStore,
} from '../../../../../shared/engines/postgres/index.ts';
import { migrateFor } from '../../../../../shared/lambda/functions/migrate.ts';
import { closeConnections } from '../../../../../shared/lambda/runtime/connections.ts';
import { sqsEvent } from '../../../../../shared/testing/events.ts';
import { enter, startConsoleProcess } from '../../../../support/console.ts';
import { asAdmin, urlAs } from '../../../../support/database.ts';
import { adminEngine } from '../../../../support/engine/lambda.ts';
import { postgres } from '../../../../support/engine/postgres.ts';
import { everyFunction, order, settingsAt, tour } from '../../../../support/engine/tour.ts';
import { daysAgo } from '../../../../support/engine/values.ts';
import { errorWith } from '../../../../support/errors.ts';
import { legacySchema } from '../../../../support/legacy-schema.ts';
import { plantOverloads } from '../../../../support/overloads.ts';

// The victim has the default search path. The test's own connections are kept away from the overloads.
const db = await postgres.createDatabase({ searchPath: 'pg_catalog' });
const admin = await new pg.Client(db.url).connect();
const [victim, stranger] = [`victim_${process.pid}`, `stranger_${process.pid}`];
const url = urlAs(db.url, victim, 'x');
await admin.query(`CREATE ROLE ${victim} SUPERUSER LOGIN PASSWORD 'x'; ALTER ROLE ${victim} SET search_path = "$user", public;
  CREATE ROLE ${stranger} LOGIN PASSWORD 'x'; GRANT CREATE ON SCHEMA public TO PUBLIC; SET ROLE ${stranger}`);
await plantOverloads(admin);
await admin.query('RESET ROLE');

afterAll(async () => {
  await closeConnections();
  await admin.end();
  await db.drop();
  await asAdmin(inject('postgresUrl'), (client) => client.query(`DROP ROLE ${victim}, ${stranger}`));
});

const migrateIn = (schema: string) =>
  migrateFor(adminEngine)({ settings: { ...settingsAt(url), tables: { schema } } });

test.each([
  `uuid_hash_extended(gen_random_uuid(), 0)`,
  `'a'::varchar = 'a'::text`,
  'unnest(ARRAY[1])',
  '1::bigint & 63',
])('the overloads catch careless SQL such as %s', async (expression) => {
  await expect(admin.query(`SET LOCAL search_path = public; SELECT ${expression}`)).rejects.toThrow(
    /hijacked/,
  );
});

test("no function and no command runs a stranger's overload, and the doctor reports them", async () => {
  const findings = await tour(db, () => url);
  expect(findings.filter(({ check }) => check === 'search-path')).toMatchObject([
    { severity: 'warning', todo: expect.stringContaining('REVOKE CREATE') },
    { severity: 'warning', what: expect.stringContaining(stranger) },
  ]);
});

/** Runs a command in this process, and returns what it printed. */
async function command(line: string): Promise<string> {
  using write = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  using _ = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  await makeProgram().parseAsync([...line.split(' '), '--url', url], { from: 'user' });
  process.exitCode = 0;
  return write.mock.calls.join('');
}

const commandsOn = (lane: string, id: unknown) => [
  ...['migrate --check', 'migrate', 'status', 'health', 'doctor', 'failed --group', `show ${id}`],
  `failed ${lane} --error boom --since 1d`,
  `pause ${lane} --reason test --for 1h`,
  `resume ${lane}`,
  `requeue --all ${lane} --yes`,
  `list --state due ${lane}`,
  `discard ${id} --reason test --yes`,
  'purge outbox --older-than 30 --yes',
];

test('neither does the command line or the console', async ({ onTestFinished }) => {
  const served = await startConsoleProcess(['--url', url]);
  onTestFinished(async () => void (await served.stop()));
  const visitor = await enter(served);
  await db.clear();
  for (const [box, flags, lane] of [
    ['outbox', '--destination orders', { destination: 'orders' }],
    ['inbox', '--type t', { messageType: 't' }],
  ] as const) {
    const failed = {
      state: 3,
      message_type: 't',
      partition_key: 'k',
      last_error: 'boom',
      processed_at_utc: daysAgo(0),
    };
    await db.insert(box, failed);
    const id = (await db.rows(box))[0]?.id;
    for (const line of commandsOn(flags, id)) expect(await command(line)).not.toMatch(/hijacked|could not/);
    expect(await db.count(box, { state: 4 })).toBe(1);
    await db.update(box, failed);
    for (const request of [
      { command: 'status' },
      { command: 'doctor' },
      { command: 'groups', box },
      { command: 'list', state: 'failed', ...lane },
      { command: 'show', id, payload: true },
      { command: 'trace', id },
      { command: 'pause', ...lane, by: 'me', reason: 'test' },
      { command: 'resume', ...lane, by: 'me' },
      { command: 'requeue', ids: [id] },
      { command: 'discard', ids: [id], by: 'me', reason: 'test' },
    ])
      expect(JSON.stringify(await visitor.ask(request))).not.toMatch(/hijacked|could not/);
    expect(await db.count(box, { state: 4 })).toBe(1);
  }
});

test('neither does a store or a startup check on a plain pg.Pool', async ({ onTestFinished }) => {
  const pool = new pg.Pool({ connectionString: url, max: 1 });
  onTestFinished(() => pool.end());
  await db.clear();
  await db.add([order()]);
  const store = postgresOutboxStore(pool);
  expect(await store.survey()).toMatchObject([{ state: 'ready' }]);
  expect(await store.lease({ destination: 'orders', limit: 1, leaseMs: 1 })).toBeDefined();
  await checkSchema(pool, postgresNames());
  expect((await pool.query('SHOW search_path')).rows).toEqual([{ search_path: '"$user", public' }]);
});

test.each(['views', 'tables'])(
  'nothing uses the %s that a stranger made before the first migration',
  async (schema) => {
    await admin.query(`CREATE SCHEMA ${schema}; GRANT ALL ON SCHEMA ${schema} TO PUBLIC`);
    const at = (url: string) => ({ ...settingsAt(url), tables: { schema } });
    const { relay, ingest, handler, consumer, maintain } = everyFunction(() => at(url));
    await expect(maintain({ command: 'status' })).rejects.toThrow();
    if (schema === 'tables') await migrateFor(adminEngine)({ settings: at(urlAs(url, stranger, 'x')) })({});
    else {
      for (const name of ['relaybox_schema_version', 'outbox_messages'])
        await admin.query(`SET LOCAL ROLE ${stranger};
        CREATE VIEW views.${name} AS SELECT * FROM public.${name} WHERE public.unnest(ARRAY[1])`);
    }
    const refusal = `belongs to the role ${stranger}`;
    for (const run of [relay, ingest, handler, maintain]) await expect(run({})).rejects.toThrow(refusal);
    await expect(consumer(sqsEvent(order()))).rejects.toThrow(refusal);
    await expect(maintain({ command: 'status' })).rejects.toThrow(refusal);
    for (const line of commandsOn('--destination orders', crypto.randomUUID())) {
      const printed = await command(`${line} --schema ${schema}`).catch(String);
      expect(printed, line).toContain(refusal);
      expect(printed, line).not.toContain('hijacked');
    }
    await expect(admin.query(migrationSql(postgresNames({ schema })).replace(/^\\.*/m, ''))).rejects.toThrow(
      refusal,
    );

    // The remedy that the refusal names makes tables acceptable, but never views.
    await admin.query(`GRANT CREATE ON SCHEMA ${schema} TO ${stranger}`);
    if (schema === 'tables') await relay({});
    else await expect(relay({})).rejects.toThrow(refusal);
    await admin.query(`DROP SCHEMA ${schema} CASCADE`);
  },
);

test('a migration neither runs an overload nor builds one into the schema', async () => {
  // With rows in the tables, indexes are built concurrently and the backfill has work to do.
  await admin.query(`CREATE SCHEMA old; ${legacySchema.replaceAll('public.', 'old.')}
    INSERT INTO old.outbox_messages (id, destination, message_type, payload, created_at_utc, state)
      SELECT gen_random_uuid(), 'd', 't', '{}', now(), n FROM generate_series(0, 4) n;
    INSERT INTO old.inbox_messages (id, source, external_message_id, message_type, payload, created_at_utc, state)
      SELECT gen_random_uuid(), 's', n, 't', '{}', now(), n FROM generate_series(0, 4) n`);
  for (const schema of ['old', 'fresh']) {
    const { applied } = await migrateIn(schema)({ replaceLegacyIdentity: true });
    expect(applied.filter((step) => step.startsWith('repair'))).toEqual([]);
    expect(await migrateIn(schema)({ dryRun: true })).toMatchObject({ pending: [], missing: [] });
  }
  const { rows } = await admin.query(`SELECT pg_describe_object(d.classid, d.objid, 0) FROM pg_depend d
    JOIN pg_shdepend o ON (o.classid, o.objid) = (d.refclassid, d.refobjid) AND o.refobjid = '${stranger}'::regrole
    WHERE d.classid <> 'pg_operator'::regclass`);
  expect(rows).toEqual([]);
});

test.each([
  ['VIEW', 'relaybox_schema_version', 'AS SELECT public.unnest(ARRAY[1]) AS version'],
  ['TABLE', 'outbox_messages', '(id uuid)'],
  ['TABLE', 'relaybox_backfill', '(task text, id uuid, number bigint)'],
  ['DOMAIN', 'relaybox_in_transaction', 'AS boolean'],
])("a migration refuses a stranger's %s named %s", async (kind, name, definition) => {
  await admin.query(`CREATE SCHEMA ${name}; GRANT ALL ON SCHEMA ${name} TO PUBLIC; SET LOCAL ROLE ${stranger};
    CREATE ${kind} ${name}.${name} ${definition}`);
  await expect(migrateIn(name)({})).rejects.toThrow(errorWith('RELAYBOX_SCHEMA', `role ${stranger}`));
  if (kind === 'VIEW')
    await expect(migrateIn(name)({ dryRun: true })).rejects.toThrow(
      errorWith('RELAYBOX_SCHEMA', `role ${stranger}`),
    );
});

test("the application's own triggers on our tables keep the login's search path", async ({
  onTestFinished,
}) => {
  await admin.query(`CREATE FUNCTION public.audit() RETURNS trigger LANGUAGE plpgsql
    AS 'BEGIN INSERT INTO effects (id) VALUES (TG_OP); RETURN NULL; END'`);
  onTestFinished(async () => void (await admin.query('DROP FUNCTION public.audit CASCADE')));
  for (const table of [db.tables.outbox, db.tables.inbox]) {
    await admin.query(`CREATE TRIGGER audit AFTER INSERT OR UPDATE OR DELETE ON ${table} FOR EACH ROW
      WHEN (current_user = '${victim}') EXECUTE FUNCTION public.audit()`);
  }
  await tour(db, () => url);

  await db.clear();
  await db.add([order()]);
  await everyFunction(() => settingsAt(`${url}?pgbouncer=true`)).relay({});
  expect(await db.effects.all()).toEqual(['UPDATE']);
});
