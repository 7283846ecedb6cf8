import pg from 'pg';
import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest';
import { makeProgram } from '../../../../../cli/program.ts';
import { needs, rightsOf, type WorkerKind, workers } from '../../../../../shared/engines/common/grants.ts';
import { connect } from '../../../../../shared/engines/postgres/driver/connections.ts';
import { CATALOG_ONLY } from '../../../../../shared/engines/postgres/driver/settings.ts';
import { postgresNames } from '../../../../../shared/engines/postgres/names.ts';
import { createLogin } from '../../../../../shared/engines/postgres/schema/grants.ts';
import { migrate } from '../../../../../shared/engines/postgres/schema/migrate.ts';
import { closeConnections } from '../../../../../shared/lambda/runtime/connections.ts';
import { lambdaContext } from '../../../../../shared/testing/events.ts';
import { cli } from '../../../../support/cli.ts';
import { urlAs } from '../../../../support/database.ts';
import { postgres } from '../../../../support/engine/postgres.ts';
import { everyFunction, order, settingsAt, tour } from '../../../../support/engine/tour.ts';
import { daysAgo } from '../../../../support/engine/values.ts';

const db = await postgres.createDatabase();
const admin = await new pg.Client(db.url).connect();
const names = postgresNames();
const roleOf = (worker: WorkerKind) => `grants_${process.pid}_${worker}`;
const urlOf = (worker: WorkerKind) => urlAs(db.url, roleOf(worker), 'x');

async function printed(...args: string[]): Promise<string> {
  using write = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  await makeProgram().parseAsync(['grants', ...args], { from: 'user' });
  return write.mock.calls.map(([text]) => text).join('');
}

beforeAll(async () => {
  await admin.query('CREATE ROLE rds_iam');
  for (const worker of workers) {
    await admin.query(`CREATE ROLE ${roleOf(worker)} LOGIN PASSWORD 'x'`);
    await admin.query(await printed('--for', worker, '--to', roleOf(worker)));
  }
});
afterEach(closeConnections);
afterAll(async () => {
  await admin.query(`DROP OWNED BY ${workers.map(roleOf)}; DROP ROLE rds_iam, ${workers.map(roleOf)}`);
  await admin.end();
  await db.drop();
});

test.each(['GRANT ALL ON SCHEMA public TO PUBLIC', 'REVOKE ALL ON SCHEMA public FROM PUBLIC'])(
  'every function works with exactly the printed grants, after %s',
  async (statement) => {
    await admin.query(statement);
    await tour(db, urlOf);
  },
);

test('every grant is needed: without it, the server refuses a statement that the function runs', async () => {
  const spy = vi.spyOn(pg.Client.prototype, 'query');
  await tour(db, urlOf);
  const ran = spy.mock.calls.map(([query], call) => {
    const { text = '', values = [] } = query as unknown as pg.QueryConfig;
    return {
      user: (spy.mock.contexts[call] as pg.Client).user,
      text: text.replace(`${CATALOG_ONLY}; `, ''),
      values,
    };
  });
  spy.mockRestore();
  const unused: string[] = [];
  for (const worker of workers) {
    const own = [
      ...new Map(
        ran.filter(({ user }) => user === roleOf(worker)).map((query) => [query.text, query]),
      ).values(),
    ];
    for (const { relation, privilege } of rightsOf(needs[worker])) {
      const right = `${privilege} ON ${names[relation]}`;
      // EXPLAIN draws no number, but every insert does.
      const table = relation === 'outboxSequence' ? names.outbox : names.inbox;
      const used =
        privilege === 'USAGE'
          ? own.some(({ text }) => text.includes(`INSERT INTO ${table}`))
          : await refusedWithout(
              right,
              roleOf(worker),
              own.filter(({ text }) => text.includes(names[relation])),
            );
      if (!used) unused.push(`${worker}: ${right}`);
    }
  }
  expect(unused).toEqual([]);
});

async function refusedWithout(
  right: string,
  role: string,
  queries: readonly pg.QueryConfig[],
): Promise<boolean> {
  await admin.query(`BEGIN; REVOKE ${right} FROM ${role}; SET LOCAL ROLE ${role}`);
  try {
    for (const { text, values } of queries) await admin.query(`EXPLAIN ${text}`, values);
    return false;
  } catch (error) {
    expect(error).toMatchObject({ code: '42501' });
    return true;
  } finally {
    await admin.query('ROLLBACK');
  }
}

test.each(['producer', 'handler', 'consumer'] as const)(
  'a %s cannot read the messages in the outbox',
  async (worker) => {
    const read = admin.query(`SET LOCAL ROLE ${roleOf(worker)}; SELECT payload FROM ${names.outbox}`);
    await expect(read).rejects.toMatchObject({ code: '42501', message: expect.stringContaining('table') });
  },
);

test('maintain reads the archive, and says so if its login is from before it got that right', async () => {
  const id = await db.insert('archive', { state: 2, processed_at_utc: daysAgo(0) });
  const trace = async () => (await cli(['trace', id, '--json', '--url', urlOf('maintain')])).json();
  expect(await trace()).toMatchObject({ messages: [{ id, archived: true }], archive: 'searched' });
  await admin.query(`REVOKE ALL ON ${names.outboxArchive} FROM ${roleOf('maintain')}`);
  const restore = () =>
    admin.query(`GRANT SELECT, UPDATE ON ${names.outboxArchive} TO ${roleOf('maintain')}`);
  expect(await trace().finally(restore)).toMatchObject({ messages: [], archive: 'denied' });
});

test("the same grants are printed in SQL Server's words", async () => {
  expect(await printed('--for', 'producer', '--engine', 'sqlserver', '--schema', 'app', '--to', 'a]b')).toBe(
    'GRANT SELECT, INSERT ON OBJECT::[app].[OutboxMessages] TO [a]]b];\nGRANT UPDATE ON OBJECT::[app].[OutboxMessages_relaybox_seq] TO [a]]b];\n' +
      ['add', 'cancel', 'inbox_add', 'inbox_cancel', 'inbox_get']
        .map((name) => `GRANT EXECUTE ON OBJECT::[app].[relaybox_${name}] TO [a]]b];\n`)
        .join(''),
  );
});

test('an IAM login is a member of rds_iam and has no password', async ({ onTestFinished }) => {
  const [database, user] = [connect({ url: db.url }), `grants_${process.pid}_iam`];
  onTestFinished(async () => {
    await database.end();
    await admin.query(`DROP OWNED BY ${user}; DROP ROLE ${user}`);
  });
  await createLogin(database, names, { for: ['relay'], user, password: undefined });
  const { rows } = await admin.query(
    `SELECT rolpassword, pg_has_role(oid, 'rds_iam', 'MEMBER') AS iam FROM pg_authid WHERE rolname = $1`,
    [user],
  );
  expect(rows).toEqual([{ rolpassword: null, iam: true }]);
});

test("a producer's own error is not mistaken for a missing grant", async () => {
  await admin.query(`ALTER TABLE ${names.outbox} ADD CHECK (payload <> '"forbidden"')`);
  const { producer } = everyFunction((worker) => settingsAt(urlOf(worker)));
  await expect(producer([order('forbidden')], lambdaContext())).rejects.toMatchObject({ code: '23514' });
});

test('an owner that is no superuser creates and updates logins, and never locks itself out', async ({
  onTestFinished,
}) => {
  const [master, user] = [`grants_${process.pid}_master`, `grants_${process.pid}_user`];
  await admin.query(
    `CREATE ROLE ${master} LOGIN CREATEROLE PASSWORD 'x'; CREATE SCHEMA own AUTHORIZATION ${master}`,
  );
  const [database, own] = [connect({ url: urlAs(db.url, master, 'x') }), postgresNames({ schema: 'own' })];
  onTestFinished(async () => {
    await database.end();
    await admin.query(`DROP OWNED BY ${master}, ${user} CASCADE; DROP ROLE ${user}, ${master}`);
  });
  await migrate(database, own);
  for (const password of ['first', 'second'])
    await createLogin(database, own, { for: ['maintain'], user, password });

  await admin.query(`GRANT ${user} TO ${master}`);
  // From PostgreSQL 16, a server that is not RDS refuses the grant by itself.
  await expect(createLogin(database, own, { for: ['relay'], user, password: undefined })).rejects.toThrow(
    /rds_iam/,
  );
});

test('from PostgreSQL 16, only an inherited rds_iam counts as a lock-out', async ({
  onTestFinished,
  skip,
}) => {
  skip(Number((await admin.query('SHOW server_version_num')).rows[0].server_version_num) < 160_000);
  const [master, user] = [`grants_${process.pid}_rds`, `grants_${process.pid}_token`];
  // As on RDS, the master may hand out rds_iam.
  await admin.query(`CREATE ROLE ${master} LOGIN CREATEROLE PASSWORD 'x'; CREATE SCHEMA rds AUTHORIZATION ${master};
    GRANT rds_iam TO ${master} WITH ADMIN TRUE, INHERIT FALSE, SET FALSE`);
  const [database, own] = [connect({ url: urlAs(db.url, master, 'x') }), postgresNames({ schema: 'rds' })];
  onTestFinished(async () => {
    await database.end();
    await admin.query(`DROP OWNED BY ${master}, ${user} CASCADE; DROP ROLE ${user}, ${master}`);
  });
  await migrate(database, own);
  const iamLogin = () => createLogin(database, own, { for: ['relay'], user, password: undefined });
  await iamLogin();

  await admin.query(
    `REVOKE rds_iam FROM ${user} GRANTED BY ${master}; GRANT ${user} TO ${master} WITH INHERIT TRUE`,
  );
  await expect(iamLogin()).rejects.toMatchObject({ code: 'P0001' });
});

describe('a login that goes back from IAM to a password', () => {
  const [user, other] = [`grants_${process.pid}_back`, `grants_${process.pid}_other`];
  const database = connect({ url: db.url });
  const setUp = (password?: string, as = database) => createLogin(as, names, { for: [], user, password });
  const stateSql = `SELECT pg_has_role(oid, 'rds_iam', 'MEMBER') AS iam, shobj_description(oid, 'pg_authid') AS comment
    FROM pg_roles WHERE rolname = '${user}'`;
  const state = async () => (await admin.query(stateSql)).rows[0];
  afterEach(() => admin.query(`DROP OWNED BY ${user}; DROP ROLE IF EXISTS ${user}, ${other}`));
  afterAll(() => database.end());

  test('leaves rds_iam, and keeps its own comment', async () => {
    await setUp('x');
    await admin.query(`COMMENT ON ROLE ${user} IS 'The team''s'`);
    await setUp();
    await setUp();
    expect(await setUp('x')).toEqual([]);
    expect(await state()).toEqual({ iam: false, comment: "The team's" });
  });

  test.each([
    ['directly', `GRANT rds_iam TO ${user}`],
    ['through a group', `CREATE ROLE ${other} IN ROLE rds_iam ROLE ${user}`],
  ])(
    'keeps a membership that a person granted %s, and prints the statement that ends it',
    async (_, grant) => {
      await setUp();
      await setUp('x');
      await admin.query(grant);
      await setUp();
      const [warning = ''] = await setUp('x');
      expect(await state()).toEqual({ iam: true, comment: null });
      await admin.query(warning.slice(warning.indexOf('REVOKE')));
      expect(await state()).toMatchObject({ iam: false });
    },
  );

  test("gets a warning if the migration's login may not revoke the grant", async ({ skip }) => {
    await setUp();
    skip(Number((await admin.query('SHOW server_version_num')).rows[0].server_version_num) < 160_000);
    await admin.query(`CREATE ROLE ${other} LOGIN CREATEROLE PASSWORD 'x';
      GRANT ${user} TO ${other} WITH ADMIN TRUE, INHERIT FALSE, SET FALSE`);
    const weaker = connect({ url: urlAs(db.url, other, 'x') });
    const warnings = await setUp('x', weaker).finally(() => weaker.end());
    expect(warnings).toEqual([expect.stringContaining(`REVOKE "rds_iam" FROM "${user}";`)]);
  });
});
