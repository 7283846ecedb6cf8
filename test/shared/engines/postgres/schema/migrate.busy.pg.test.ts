/** An upgrade that adds columns to the inbox of a service in use. */
import { describe, expect, onTestFinished, test } from 'vitest';
import { migrateOrCheck } from '../../../../../shared/engines/common/admin.ts';
import { stepKey } from '../../../../../shared/engines/common/migration/steps.ts';
import { postgresAdmin } from '../../../../../shared/engines/postgres/admin.ts';
import { postgresNames } from '../../../../../shared/engines/postgres/names.ts';
import { tablesAreInUse } from '../../../../../shared/engines/postgres/schema/in-use.ts';
import { migrationSteps } from '../../../../../shared/engines/postgres/schema/migration-steps.ts';
import { createMigratedDatabase } from '../../../../support/migrated.ts';

/** The later steps that read rows. They stay recorded. */
const INDEX_STEPS = ['inbox jobs', 'inbox broken', 'inbox turns', 'keys turns'];

async function beforeTheUpgrade(change = '') {
  const { pool, url, drop } = await createMigratedDatabase();
  const admin = postgresAdmin.connect({ url }, {}, {});
  const reader = await pool.connect();
  onTestFinished(async () => {
    reader.release(true);
    await admin.end();
    await drop();
  });
  await pool.query(`DROP TABLE relaybox_traffic; DELETE FROM relaybox_schema_version WHERE version >= 15 AND step NOT IN ('${INDEX_STEPS.join("', '")}');
    ALTER TABLE inbox_messages DROP attempt_due_at_utc, DROP attempt_started_at_utc, DROP timed_replays; ${change}`);
  return { pool, admin, reader };
}

describe('with 60 million rows', () => {
  const LARGE = "UPDATE pg_class SET reltuples = 6e7 WHERE oid = 'inbox_messages'::regclass;";
  const ADVICE = '"relaybox migrate --max-rows 72000000 --schema public --url <url>"';

  test('steps that read no row pass, unless the caller has given a limit', async () => {
    const { admin } = await beforeTheUpgrade(LARGE);
    await expect(admin.migrate({ maxRows: 50_000_000 })).rejects.toThrow(ADVICE);
    expect((await admin.migrate({})).applied).toEqual(
      migrationSteps(postgresNames())
        .filter(({ version, name }) => version >= 15 && !INDEX_STEPS.includes(name))
        .map(stepKey),
    );
  });

  test('a later step that reads rows is refused before the first step', async () => {
    const { admin } = await beforeTheUpgrade(
      `${LARGE} DELETE FROM relaybox_schema_version WHERE step IN ('vacuum', 'inbox backlog')`,
    );
    await expect(admin.migrate({})).rejects.toThrow(ADVICE);
    expect((await admin.migrate({ dryRun: true })).pending[0]).toBe('1 vacuum');
  });

  test('a repair keeps the limit', async () => {
    const index = postgresNames().placeholders['inbox_index_ended'];
    const { admin } = await beforeTheUpgrade(`${LARGE} DROP INDEX ${index}`);
    await expect(admin.migrate({})).rejects.toThrow(ADVICE);
    expect((await admin.migrate({ maxRows: 72_000_000 })).applied).toEqual([
      expect.stringMatching(/^repair/),
    ]);
  });
});

test("the tables are in use while a transaction has read one of them, and not an application's", async () => {
  const { pool, reader } = await beforeTheUpgrade();
  await reader.query('BEGIN; SELECT FROM deals');
  expect(await tablesAreInUse(pool, postgresNames())).toBe(false);
  await reader.query('SELECT FROM inbox_messages');
  expect(await tablesAreInUse(pool, postgresNames())).toBe(true);
});

test('the mark that a serializable read leaves behind does not count as use', async () => {
  const { pool, reader } = await beforeTheUpgrade();
  // The server keeps such a mark for as long as a transaction that overlapped it is open.
  await reader.query('BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT FROM deals');
  await pool.query(`BEGIN ISOLATION LEVEL SERIALIZABLE;
    SELECT payload FROM inbox_messages; CREATE TABLE report (); COMMIT`);
  const { rows } = await pool.query(`SELECT mode FROM pg_locks WHERE relation = 'inbox_messages'::regclass
    AND database = (SELECT oid FROM pg_database WHERE datname = current_database())`);
  expect(rows).toEqual([{ mode: 'SIReadLock' }]);
  expect(await tablesAreInUse(pool, postgresNames())).toBe(false);
});

describe('triggers', () => {
  const AUDIT = 'CREATE TABLE audit (LIKE inbox_messages); CREATE TABLE notes (note text);';
  const ADD = `INSERT INTO inbox_messages (id, source, external_message_id, message_type, payload, created_at_utc)
    VALUES (gen_random_uuid(), 'shop', gen_random_uuid(), 'job', '{}', now())`;
  const COPY = 'INSERT INTO audit SELECT NEW.*';
  const trigger = (body: string, table = 'inbox_messages') => `${AUDIT}
    CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS $$ DECLARE r record; BEGIN ${body}; RETURN NEW; END $$;
    CREATE TRIGGER "Keep" AFTER INSERT ON ${table} REFERENCING NEW TABLE AS added FOR EACH ROW EXECUTE FUNCTION keep();`;
  const NAMED = expect.stringContaining(
    'The trigger "Keep" on "public"."inbox_messages" may copy whole rows',
  );

  test.each([
    COPY,
    'insert into audit values ((new).*)',
    "EXECUTE format('INSERT INTO %I SELECT ($1).*', 'audit') USING NEW",
    'r := NEW; INSERT INTO audit SELECT r.*',
    'INSERT INTO audit SELECT * FROM added',
    'INSERT INTO audit TABLE added',
    "RAISE DEBUG '--'; INSERT INTO audit SELECT * FROM inbox_messages WHERE id = NEW.id",
    'PERFORM NEW::text::audit',
  ])('one that the columns break is named, in a check too: %s', async (body) => {
    const { pool, admin } = await beforeTheUpgrade(`${trigger(body)} ${ADD}`);
    for (const dryRun of [true, false])
      expect((await migrateOrCheck(admin, { dryRun })).warnings).toEqual([NAMED]);
    await expect(pool.query(`DISCARD PLANS; ${ADD}`)).rejects.toThrow(/more expressions|malformed record/);
    expect((await migrateOrCheck(admin, {})).warnings).toBeUndefined();
  });

  test.each([
    ['names its columns', trigger("-- It's not NEW.*\nINSERT INTO notes VALUES (NEW.retry_count * 2)")],
    ['keeps JSON', trigger("INSERT INTO notes VALUES (jsonb_build_object('new', to_jsonb(NEW.*)))")],
    ['compares rows', trigger('IF NEW.* IS DISTINCT FROM OLD.* THEN RETURN coalesce(NEW, OLD); END IF')],
    ['counts rows', trigger('INSERT INTO notes SELECT count(*) FROM added')],
    ['is on a table that gains no column', trigger(COPY, 'inbox_receipts')],
    ['is disabled', `${trigger(COPY)} ALTER TABLE inbox_messages DISABLE TRIGGER "Keep"`],
  ])('one that %s is neither named nor fired', async (_, change) => {
    const { pool, admin } = await beforeTheUpgrade(change);
    expect((await migrateOrCheck(admin, {})).warnings).toBeUndefined();
    expect((await pool.query('TABLE notes')).rows).toEqual([]);
    await pool.query(ADD);
  });

  test('one in a language that we cannot read is named', async () => {
    const { admin } = await beforeTheUpgrade(`CREATE EXTENSION tcn;
      CREATE TRIGGER "Keep" AFTER INSERT ON inbox_messages FOR EACH ROW EXECUTE FUNCTION triggered_change_notification()`);
    expect((await migrateOrCheck(admin, { dryRun: true })).warnings).toEqual([NAMED]);
  });

  test('a trigger and a publication are named before the columns are added, so also if the migration fails', async () => {
    const { admin, reader } = await beforeTheUpgrade(
      `${trigger(COPY)} CREATE PUBLICATION copy FOR ALL TABLES`,
    );
    await reader.query('BEGIN; SELECT FROM inbox_messages');
    const warnings: string[] = [];
    const migrating = migrateOrCheck(admin, {
      waitSeconds: 0,
      onWarning: (warning) => warnings.push(warning),
    });
    await expect(migrating).rejects.toThrow('"relaybox pause --type');
    expect(warnings).toEqual([NAMED, expect.stringContaining('The publication copy')]);
  });
});
