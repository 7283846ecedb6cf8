import { afterEach, expect, onTestFinished, test } from 'vitest';
import { migrateOrCheck } from '../../../../shared/engines/common/admin.ts';
import { stepKey } from '../../../../shared/engines/common/migration/steps.ts';
import { postgresAdmin } from '../../../../shared/engines/postgres/admin.ts';
import { postgresNames } from '../../../../shared/engines/postgres/names.ts';
import { migrationSteps } from '../../../../shared/engines/postgres/schema/migration-steps.ts';
import { maintainFor } from '../../../../shared/lambda/functions/maintain.ts';
import { closeConnections } from '../../../../shared/lambda/runtime/connections.ts';
import { readSettings } from '../../../../shared/lambda/settings/environment.ts';
import { operate } from '../../../../shared/operations/operate.ts';
import type { DoctorResponse } from '../../../../shared/operations/responses/index.ts';
import { createMigratedDatabase } from '../../../support/migrated.ts';

afterEach(closeConnections);

const login = `traffic_${process.pid}`;
const BEFORE_THE_MIGRATION = `DROP TABLE relaybox_traffic; DELETE FROM relaybox_schema_version WHERE version >= 15;
  ALTER TABLE inbox_messages DROP attempt_due_at_utc, DROP attempt_started_at_utc, DROP timed_replays;`;

/** A maintain function with the printed grants, on a database that `change` has then changed. */
async function deployed(change: string) {
  const { pool, url, drop } = await createMigratedDatabase();
  const admin = postgresAdmin.connect({ url }, {}, {});
  await pool.query(
    `CREATE ROLE ${login} LOGIN PASSWORD 'x'; ${postgresAdmin.grantsSql({}, 'maintain', login).join('')}`,
  );
  onTestFinished(async () => {
    await admin.end();
    await pool.query(`DROP OWNED BY ${login}; DROP ROLE ${login}`);
    await drop();
  });
  await pool.query(change);
  const own = Object.assign(new URL(url), { username: login, password: 'x' }).href;
  const run = maintainFor(postgresAdmin)({ settings: readSettings({ RELAYBOX_DATABASE_URL: own }) });
  const maintain = (event: object) => run(event, { getRemainingTimeInMillis: () => 900_000 });
  async function findings() {
    const answer = (await operate(admin.operations, { command: 'doctor' })) as DoctorResponse;
    return answer.findings.filter(({ what }) => /relaybox_traffic|could not/.test(what));
  }
  async function expectRecording(): Promise<void> {
    await maintain({});
    expect(await maintain({ command: 'traffic' })).toMatchObject({ recorded: { gaps: [] } });
    expect(await findings()).toEqual([]);
  }
  return { pool, admin, maintain, findings, expectRecording };
}

test.each([
  ['DROP TABLE relaybox_traffic', /is missing\. Run "relaybox migrate"/],
  [`REVOKE ALL ON relaybox_traffic FROM ${login}`, /Run GRANT/],
  [`REVOKE UPDATE ON relaybox_traffic FROM ${login}`, /Run GRANT/],
  ['ALTER TABLE relaybox_traffic ENABLE ROW LEVEL SECURITY', /Row-level security/],
])(
  'after %s, maintain works, traffic says why it is empty, and the doctor has the fix',
  async (change, why) => {
    const { pool, admin, maintain, findings, expectRecording } = await deployed(change);
    expect(await maintain({})).toHaveProperty('failed', {});
    expect(await maintain({ command: 'traffic' })).toMatchObject({
      lanes: [],
      warnings: [expect.stringMatching(why)],
    });
    expect(await findings()).toMatchObject([{ severity: 'warning' }]);

    await admin.migrate({});
    const [{ todo = '' } = {}] = await findings();
    await pool.query(todo.replace(/^.*?(?=GRANT|CREATE)/, '').replace('<logins>', login));
    await expectRecording();
  },
);

test('an upgrade repairs nothing, and gives a login that you manage its new rights', async () => {
  const { admin, expectRecording } = await deployed(BEFORE_THE_MIGRATION);
  expect(await migrateOrCheck(admin, {})).toEqual({
    applied: migrationSteps(postgresNames())
      .filter(({ version }) => version >= 15)
      .map(stepKey),
    pending: [],
    missing: [],
    legacyIdentity: false,
  });
  await expectRecording();
});

test('an upgrade by another administrator gives the table to the owner of the others', async () => {
  const { pool, admin } = await deployed(
    `${BEFORE_THE_MIGRATION} ALTER TABLE relaybox_workers OWNER TO ${login}; GRANT ${login} TO current_user`,
  );
  await admin.migrate({});
  const { rows } = await pool.query("SELECT tableowner FROM pg_tables WHERE tablename = 'relaybox_traffic'");
  expect(rows).toEqual([{ tableowner: login }]);
});

test('a trace works before the migration', async () => {
  const { maintain } = await deployed(`${BEFORE_THE_MIGRATION}
    INSERT INTO inbox_messages (id, source, external_message_id, message_type, payload, created_at_utc)
    VALUES (gen_random_uuid(), 'shop', 'order-1', 'job', '{}', now())`);
  expect(await maintain({ command: 'trace', id: 'order-1' })).toMatchObject({ messages: [{ place: 'due' }] });
});

test.each([
  ['ALL TABLES', [/new table .*relaybox_traffic.* new table .*relaybox_tenants.* and the new columns/]],
  ['TABLE inbox_messages', [/carry the new columns of \S+inbox_messages"?\. /]],
  ['TABLE deals, outbox_messages', [/carry the new columns of \S+outbox_messages"?\. /]],
  ['TABLE deals', undefined],
])('migrate says what a publication FOR %s will carry, in a check too', async (tables, expected) => {
  const { admin } = await deployed(`${BEFORE_THE_MIGRATION} CREATE PUBLICATION copy FOR ${tables}`);
  for (const dryRun of [true, false])
    expect((await migrateOrCheck(admin, { dryRun })).warnings).toEqual(
      expected?.map((one) => expect.stringMatching(one)),
    );
  expect((await migrateOrCheck(admin, {})).warnings).toBeUndefined();
});
