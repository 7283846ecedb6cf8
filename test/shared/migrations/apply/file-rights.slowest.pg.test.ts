/** What the running functions may do between a deployment's SQL files, and after one has failed. */
import { beforeEach, describe, expect, test } from 'vitest';
import { DENIED, EVERYTHING, startRightsServer } from '../../../support/rights.ts';

const { sql, deploy, apply, rightsOn, hold, racing } = await startRightsServer();

const FIRST = {
  '1.sql':
    'CREATE TABLE orders (id serial); CREATE VIEW recent AS TABLE orders; CREATE TABLE ledger (cents int);',
};
const next = (text: string) => ({ ...FIRST, '2.sql': text });
const failing = (text: string): Promise<string> => apply(next(text)).then(() => 'It passed', String);

const HISTORY = `CREATE TABLE history (n serial, order_id int);
  CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO history (order_id) VALUES (NEW.id); RETURN NULL; END';
  CREATE TRIGGER noted AFTER INSERT ON orders FOR EACH ROW EXECUTE FUNCTION note();`;
const TYPO = 'ALTER TABLE order_s ADD note text;';
const ORDER = 'INSERT INTO orders DEFAULT VALUES; SELECT order_id FROM history';

// The login does not exist yet when the first file runs.
beforeEach(async () => {
  await apply(FIRST);
  await deploy();
});

test.each([
  ['the next file', { '2.sql': HISTORY, '3.sql': TYPO }],
  [
    'the rest of a file that commits after each statement',
    { '2.sql': `-- transaction:false\n${HISTORY} ${TYPO}` },
  ],
  ['the rest of a block that commits', { '2.sql': `DO $$ BEGIN ${HISTORY} COMMIT; ${TYPO} END $$;` }],
  [
    'the statement after a block that commits',
    { '2.sql': `-- transaction:false\nDO $$ BEGIN ${HISTORY} COMMIT; END $$; ${TYPO}` },
  ],
  [
    'an index that is built concurrently',
    {
      '2.sql': `${HISTORY} CREATE INDEX CONCURRENTLY ON history (n); CREATE INDEX CONCURRENTLY ON order_s (id);`,
    },
  ],
])('orders can be placed after a file adds a trigger with its table, and %s fails', async (_, files) => {
  await expect(apply({ ...FIRST, ...files })).rejects.toThrow('order_s');
  expect(await sql('producer', ORDER)).toEqual([{ order_id: 1 }]);
});

test.each([
  ['logins: true', { publicTables: true }],
  ['logins.tables', { tables: ['notes'] }],
])('with %s, a table of a dump takes rows although the rest of that dump fails', async (_, logins) => {
  const dump = `-- transaction:false
    CREATE TABLE public.notes (id int NOT NULL); ALTER TABLE public.notes OWNER TO master;
    CREATE SEQUENCE public.notes_id_seq; ALTER SEQUENCE public.notes_id_seq OWNER TO master;
    ALTER SEQUENCE public.notes_id_seq OWNED BY public.notes.id;
    ALTER TABLE ONLY public.notes ALTER COLUMN id SET DEFAULT nextval('public.notes_id_seq'); ${TYPO}`;
  await expect(apply(next(dump), logins)).rejects.toThrow('order_s');
  expect(await sql('producer', 'INSERT INTO notes DEFAULT VALUES RETURNING id')).toEqual([{ id: 1 }]);
});

test('a recreated view can be read before the last step', async () => {
  await apply(next('DROP VIEW recent; CREATE VIEW recent AS SELECT id, 1 AS one FROM orders;'));
  expect(await sql('producer', 'SELECT one FROM recent')).toEqual([]);
});

test('a file whose grant fails has committed nothing', async () => {
  await sql(
    'postgres',
    `CREATE FUNCTION refuse() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'No grants today'; END $$;
     CREATE EVENT TRIGGER refuse ON ddl_command_end WHEN TAG IN ('GRANT') EXECUTE FUNCTION refuse()`,
  );
  expect(await failing(HISTORY)).toContain('No grants today');
  expect(await sql('master', "SELECT to_regclass('history')")).toEqual([{ to_regclass: null }]);
});

test('a file grants only what logins.tables lists, with its schema', async () => {
  const text = 'CREATE SCHEMA crm; CREATE TABLE crm.people (id serial); CREATE TABLE salaries ();';
  await apply(next(text), { tables: ['crm.people', 'later'] });
  await sql('producer', 'INSERT INTO crm.people DEFAULT VALUES');
  expect(await rightsOn('salaries')).toBe('');
});

test('a new table gets only the commands of its policies, and a later policy brings its right', async () => {
  const files =
    next(`CREATE TABLE notes (); REVOKE ALL ON notes FROM PUBLIC; ALTER TABLE notes ENABLE ROW LEVEL SECURITY;
    CREATE POLICY reads ON notes FOR SELECT USING (true);`);
  await apply(files);
  expect(await rightsOn('notes')).toBe('SELECT');
  await apply({ ...files, '3.sql': 'CREATE POLICY adds ON notes FOR INSERT WITH CHECK (true);' });
  expect(await rightsOn('notes')).toBe('SELECT INSERT');
});

describe('a statement that row security would blind', () => {
  const SECURE = 'ALTER TABLE ledger ENABLE ROW LEVEL SECURITY;';
  const POLICY = 'CREATE POLICY own ON ledger USING (cents > 0);';
  const SWEEP = 'DELETE FROM ledger RETURNING cents';
  const HELPER = `CREATE FUNCTION secure() RETURNS int LANGUAGE plpgsql AS 'BEGIN ${SECURE} RETURN 1; END';`;
  beforeEach(() => sql('master', 'INSERT INTO ledger VALUES (1)').then(() => undefined));

  test.each([
    ['turns row security on', SECURE],
    ['drops the policy', `${SECURE} ${POLICY} COMMIT; DROP POLICY own ON ledger;`],
    [
      'drops a function that the policy calls',
      `CREATE FUNCTION least_cents() RETURNS int LANGUAGE sql RETURN 0; ${SECURE}
       CREATE POLICY own ON ledger USING (cents > least_cents()); COMMIT; DROP FUNCTION least_cents CASCADE;`,
    ],
    ['calls a helper', `${HELPER} SELECT secure();`],
  ])('is denied after a file %s, and works once a later file has the policy', async (_, text) => {
    await expect(apply({ ...next(text), '3.sql': TYPO })).rejects.toThrow('order_s');
    await expect(sql('producer', SWEEP)).rejects.toMatchObject(DENIED);

    await apply({ ...next(text), '3.sql': POLICY });
    expect(await sql('producer', SWEEP)).toEqual([{ cents: 1 }]);
  });

  test.each([
    ['a statement of its own', SECURE],
    ['a constraint', 'ALTER TABLE ledger ADD CONSTRAINT paid CHECK (cents > 0), ENABLE ROW LEVEL SECURITY;'],
    ['an insert', `${HELPER} INSERT INTO orders VALUES (secure());`],
    ['a block that commits and fails', `DO $$ BEGIN ${SECURE} COMMIT; ${TYPO} END $$;`],
  ])('is denied if a file fails after it has committed row security with %s', async (_, text) => {
    expect(await failing(`-- transaction:false\n${text} ${TYPO}`)).toContain('order_s');
    await expect(sql('producer', SWEEP)).rejects.toMatchObject(DENIED);
  });

  test('is denied if it has waited for the file', async () => {
    const release = await hold('SELECT pg_advisory_lock(1)');
    const file = apply(next(`SET lock_timeout = '1h'; ${SECURE} SELECT pg_advisory_xact_lock(1);`));
    const waiting = async () => (await sql('master', 'SELECT FROM pg_locks WHERE NOT granted')).length;
    await expect.poll(waiting).toBe(1);
    const sweep = sql('producer', SWEEP).catch((error: unknown) => error);
    await expect.poll(waiting).toBe(2);
    await release();
    await file;
    expect(await sweep).toMatchObject(DENIED);
  });

  test('keeps working if the file that turns row security on fails', async () => {
    expect(await failing(`${SECURE} ${TYPO}`)).toContain('order_s');
    expect(await sql('producer', SWEEP)).toEqual([{ cents: 1 }]);
  });

  test('works again after a block that revokes from others has created the policy', async () => {
    await apply(next(`${SECURE} DO $$ BEGIN REVOKE ALL ON ledger FROM PUBLIC; ${POLICY} END $$;`));
    expect(await sql('producer', SWEEP)).toEqual([{ cents: 1 }]);
  });
});

test('on a server that hides the code of routines, a file still runs, and its own REVOKE still shows', async () => {
  await sql('postgres', 'REVOKE SELECT ON pg_proc FROM PUBLIC');
  expect(await failing('DO $$ BEGIN REVOKE DELETE ON ledger FROM producer; END $$;')).toContain(
    'revokes DELETE',
  );
  await apply(next(`SELECT 1; ${HISTORY}`));
  expect(await sql('producer', ORDER)).toEqual([{ order_id: 1 }]);
});

test("another owner's table fails no file", async () => {
  await sql('tool', 'CREATE TABLE of_tool ()');
  await apply(next(HISTORY));
  expect(await sql('producer', ORDER)).toEqual([{ order_id: 1 }]);
});

test.each(['DROP TABLE drafts', 'GRANT SELECT ON drafts TO tool'])(
  'a file commits once, although another session runs %s',
  async (statement) => {
    await sql('master', 'CREATE TABLE drafts ()');
    await racing(statement, () => apply(next(`INSERT INTO ledger VALUES (1); ${HISTORY}`)));
    expect(await sql('producer', `${ORDER}; TABLE ledger`)).toEqual([{ cents: 1 }]);
  },
);

describe('a file that revokes a right of a login', () => {
  const REVOKE = 'REVOKE UPDATE, DELETE ON ledger FROM producer;';
  const ROUTINE = `CREATE FUNCTION append_only() RETURNS void LANGUAGE sql AS '${REVOKE}';`;

  test.each([
    ['by a statement', REVOKE],
    ['on a table that it has created', `DROP TABLE ledger; CREATE TABLE ledger (); ${REVOKE}`],
    [
      'in a block',
      "DO $$ BEGIN EXECUTE format('REVOKE UPDATE, DELETE ON ledger FROM %I', 'prod' || 'ucer'); END $$;",
    ],
    ['in a block that commits', `DO $$ BEGIN COMMIT; ${REVOKE} END $$;`],
    ['in a function', `${ROUTINE} SELECT append_only();`],
  ])('%s fails at each try, and leaves that right', async (_, text) => {
    for (const _ of ['first', 'second']) {
      expect(await failing(text)).toMatch(
        /2\.sql failed .* revokes UPDATE, DELETE on public\.ledger from producer/,
      );
      expect(await rightsOn('ledger')).toBe(EVERYTHING);
    }
  });

  test('advises policies, which make a ledger append-only', async () => {
    const error = await failing(`SELECT 1;\n${REVOKE}\nSELECT 3;`);
    expect(error).toMatch(
      /line 2: .* replace the REVOKE with row-level security .* policies only for the commands/,
    );

    await apply(
      next(`ALTER TABLE ledger ENABLE ROW LEVEL SECURITY; CREATE POLICY reads ON ledger FOR SELECT USING (true);
        CREATE POLICY adds ON ledger FOR INSERT WITH CHECK (true);`),
    );
    await deploy();
    expect(await sql('producer', 'INSERT INTO ledger VALUES (1) RETURNING cents')).toEqual([{ cents: 1 }]);
    await expect(sql('producer', 'DELETE FROM ledger')).rejects.toMatchObject(DENIED);
  });

  test('advises a narrower REVOKE if logins has been narrowed', async () => {
    const logins = { tables: ['orders'] };
    const all = apply(next('REVOKE ALL ON ALL TABLES IN SCHEMA public FROM producer;'), logins);
    await expect(all).rejects.toThrow('revoke only on the tables that it no longer lists');

    await apply(next('REVOKE ALL ON ledger, recent FROM producer;'), logins);
    await deploy(logins);
    expect([await rightsOn('orders'), await rightsOn('ledger')]).toEqual([EVERYTHING, '']);
  });

  test('advises logins.roles, with which it stays revoked', async () => {
    expect(await failing(REVOKE)).toContain('keep the REVOKE, set only logins.roles');
    const logins = { roles: ['app'] };
    await apply(next(`CREATE ROLE app; GRANT SELECT, INSERT ON ledger TO app; ${REVOKE}`), logins);
    await deploy(logins);
    expect(await rightsOn('ledger')).toBe('SELECT INSERT');
  });
});

test.each([
  [
    'revokes from others',
    'CREATE TABLE a (n serial); GRANT ALL ON a TO PUBLIC, tool; REVOKE ALL ON a FROM PUBLIC, tool;',
  ],
  [
    'revokes from others in a block',
    'DO $$ BEGIN CREATE TABLE a (n serial); REVOKE ALL ON a FROM PUBLIC; END $$;',
  ],
  [
    'revokes a right that logins never grants',
    'CREATE TABLE a (n serial); REVOKE TRUNCATE ON a FROM producer;',
  ],
  [
    'keeps its search path across a watched statement',
    'CREATE SCHEMA s; SET LOCAL search_path = s, public; REVOKE TRUNCATE ON orders FROM producer; CREATE TABLE b (); TABLE s.b; CREATE TABLE public.a (n serial);',
  ],
  ['raises its isolation level', 'SET TRANSACTION ISOLATION LEVEL SERIALIZABLE; CREATE TABLE a (n serial);'],
  [
    'changes its role and empties its search path',
    "CREATE TABLE a (n serial); CREATE ROLE reader; GRANT reader TO master; SET ROLE reader; SELECT set_config('search_path', '', false);",
  ],
  [
    'has a function that shadows the catalog',
    "CREATE TABLE a (n serial); CREATE FUNCTION quote_ident(name) RETURNS text LANGUAGE sql AS 'SELECT (1 / 0)::text';",
  ],
])('a file that %s commits with its rights', async (_, text) => {
  await apply(next(text));
  expect(await sql('producer', 'INSERT INTO a DEFAULT VALUES RETURNING n')).toEqual([{ n: 1 }]);
});

describe('a foreign key to a table that forces row security', () => {
  const force = (table: string, no = '') => `ALTER TABLE ${table} ${no} FORCE ROW LEVEL SECURITY;`;
  const KEY = 'ALTER TABLE boards ADD FOREIGN KEY (team) REFERENCES teams;';
  beforeEach(() =>
    sql(
      'master',
      `CREATE TABLE teams (id int PRIMARY KEY); ALTER TABLE teams ENABLE ROW LEVEL SECURITY; ${force('teams')}`,
    ).then(() => undefined),
  );

  test('fails, and says how to go on for a new, empty table', async () => {
    const error = await failing(`CREATE TABLE boards (team int); ${KEY}`);
    expect(error).toMatch(/new and empty, declare the key in the CREATE TABLE/);
    expect(error).not.toContain('row_security = on');

    await apply(next('CREATE TABLE boards (team int REFERENCES teams);'));
    await expect(sql('producer', 'INSERT INTO boards VALUES (7)')).rejects.toMatchObject({ code: '23503' });
  });

  test('finds a hidden orphan if you follow the advice for a table with rows', async () => {
    await sql(
      'master',
      `CREATE TABLE boards AS SELECT 7 AS team; ALTER TABLE boards ENABLE ROW LEVEL SECURITY; ${force('boards')}`,
    );
    expect(await failing(KEY)).toContain('set NO FORCE on both tables');
    const advised = [force('boards', 'NO'), force('teams', 'NO'), KEY, force('boards'), force('teams')].join(
      ' ',
    );
    expect(await failing(advised)).toContain('violates foreign key constraint');

    await sql('postgres', 'INSERT INTO teams VALUES (7)');
    await apply(next(advised));
  });
});

describe('a function in SQL that reads a table which forces row security', () => {
  const FORCED = `INSERT INTO ledger VALUES (1); CREATE POLICY none ON ledger USING (false);
    ALTER TABLE ledger ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;`;
  const TOTAL = "CREATE FUNCTION total() RETURNS bigint LANGUAGE sql AS 'SELECT sum(cents) FROM ledger';";
  const BACKFILL = 'UPDATE ledger SET cents = 2;';

  test.each([
    TOTAL,
    'CREATE OR REPLACE FUNCTION total() RETURNS bigint RETURN (SELECT sum(cents) FROM ledger);',
    'create procedure sweep() begin atomic delete from ledger; end;',
  ])('is created by %s', async (routine) => {
    expect(await failing(`${FORCED} ${routine}`)).toBe('It passed');
  });

  test.each([
    ['a backfill', `${TOTAL} ${BACKFILL}`],
    ['a backfill in the next transaction', `${TOTAL} COMMIT; ${BACKFILL}`],
    ['a call of it', `${TOTAL} INSERT INTO orders VALUES (total());`],
  ])('lets %s skip no row', async (_, text) => {
    expect(await failing(`${FORCED} ${text}`)).toMatch(/row-level security.*NO FORCE/);
  });

  test("leaves the file's own setting in force", async () => {
    expect(await failing(`${FORCED} SET row_security = on; ${TOTAL} ${BACKFILL}`)).toBe('It passed');
  });

  test('still has its body checked', async () => {
    expect(await failing(`${FORCED}\n${TOTAL.replace('cents', 'euros')}`)).toMatch(/line 3: .*euros/);
  });
});
