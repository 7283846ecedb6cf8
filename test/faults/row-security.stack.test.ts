/** One project meets its policies in a box, on the laptop, and with the logins that its template deploys. */
import { cpSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { query } from '../../local/database/database.ts';
import { silent } from '../../shared/core/telemetry.ts';
import { closeConnections } from '../../shared/lambda/runtime/connections.ts';
import { HARNESS } from '../../shared/lambda/runtime/harness.ts';
import { readSettings } from '../../shared/lambda/settings/environment.ts';
import { lambdaContext, testRelaybox } from '../../shared/testing/index.ts';
import { urlAs } from '../support/database.ts';
import { appOf, laptopWith } from '../support/laptop.ts';
import { master, startRdsLike } from '../support/rds-like.ts';
import { Stack } from '../upgrade/cloudformation.ts';
import { Lambda } from '../upgrade/lambda.ts';

const OWN = "USING (tenant = current_setting('app.tenant', true))";
const secured = (
  table: string,
  policy = OWN,
) => `CREATE TABLE ${table} AS SELECT unnest('{ann,bob}'::text[]) AS tenant;
  ALTER TABLE ${table} ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON ${table} ${policy};`;
const definer = (table: string) => `CREATE FUNCTION all_${table}() RETURNS TABLE (tenant text)
  LANGUAGE sql SECURITY DEFINER AS 'TABLE public.${table}';`;

const MIGRATION = `
  CREATE TABLE answers (kind text, statement text, outcome text);
  ${secured('notes')}
  ${secured('forced')} ALTER TABLE forced FORCE ROW LEVEL SECURITY;
  ${secured('ledger', `FOR SELECT ${OWN}`)}
  CREATE ROLE shop_handler; ${secured('of_handler', 'TO shop_handler USING (true)')}
  CREATE ROLE shop_producer; ${secured('of_producer', `TO shop_producer ${OWN}`)}
  CREATE ROLE staff; ${secured('of_staff', `TO staff ${OWN}`)}
  CREATE TABLE visits (tenant text) PARTITION BY LIST (tenant); CREATE TABLE visits_1 PARTITION OF visits DEFAULT;
  INSERT INTO visits VALUES ('ann'), ('bob');
  ALTER TABLE visits ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON visits ${OWN};
  CREATE VIEW notes_view AS TABLE notes; CREATE VIEW forced_view AS TABLE forced;
  CREATE VIEW invoker_view WITH (security_invoker) AS TABLE notes;
  CREATE MATERIALIZED VIEW notes_copy AS TABLE notes;
  CREATE MATERIALIZED VIEW forced_copy AS TABLE forced WITH NO DATA;
  CREATE FUNCTION refreshed() RETURNS TABLE (tenant text) LANGUAGE plpgsql SECURITY DEFINER
    AS 'BEGIN REFRESH MATERIALIZED VIEW public.forced_copy; RETURN QUERY TABLE public.forced_copy; END';
  ${definer('notes')} ${definer('forced')}`;

const TABLES = [...MIGRATION.matchAll(/CREATE (?:TABLE|VIEW|MATERIALIZED VIEW) (?!visits_1)(\w+)/g)].map(
  ([, name = '']) => name,
);
const LISTED = { prefix: 'shop', roles: ['staff'], tables: TABLES };
const [ANN, BOTH, DENIED] = ['ann', 'ann,bob', 'denied'];

/** The tenants that a statement reaches for Ann. With `LISTED`, the last two columns are the producer's and the handler's. */
const PATTERNS: readonly (readonly [statement: string, usual: string, ...listed: string[]])[] = [
  ['TABLE notes', ANN],
  ['DELETE FROM notes RETURNING tenant', ANN],
  ["INSERT INTO notes VALUES ('bob')", DENIED],
  ["SET LOCAL app.tenant = ''; DELETE FROM notes RETURNING tenant", ''],
  ['TABLE forced', ANN],
  ['TABLE ledger', ANN],
  ['DELETE FROM ledger RETURNING tenant', DENIED],
  ['TABLE of_handler', DENIED, DENIED, BOTH],
  ['TABLE of_producer', DENIED, ANN, DENIED],
  ['TABLE of_staff', DENIED, ANN, ANN],
  ['TABLE visits', ANN],
  ['TABLE visits_1', DENIED],
  ['TABLE notes_view', BOTH],
  ['DELETE FROM notes_view RETURNING tenant', BOTH],
  ['TABLE forced_view', ANN],
  ['TABLE invoker_view', ANN],
  ['TABLE notes_copy', BOTH],
  ['SELECT * FROM refreshed()', ANN],
  ['SELECT * FROM all_notes()', BOTH],
  ['SELECT * FROM all_forced()', ANN],
  ["SET LOCAL app.tenant = ''; SELECT * FROM all_forced()", ''],
  ['TRUNCATE notes', DENIED],
];

/** A definer function and a materialized view on a forced table reach every tenant, if their owner has `BYPASSRLS`. */
const NAMED_IN_THE_MANUAL = PATTERNS.map(([statement]) => statement).filter((statement) =>
  /refreshed\(|all_forced\(/.test(statement),
);

const PROJECT = {
  'migrations/1.sql': MIGRATION,
  'ask.ts': `export async function ask(tx, kind) {
    for (const statement of ${JSON.stringify(PATTERNS.map(([statement]) => statement))}) {
      await tx.query("SAVEPOINT asking; SET LOCAL app.tenant = 'ann'");
      const outcome = await tx.query(statement).then(
        (results) => [results].flat().at(-1).rows.map(({ tenant }) => tenant).sort().join(),
        (error) => (error.code === '42501' ? '${DENIED}' : error.message),
      );
      await tx.query('ROLLBACK TO asking');
      await tx.query('INSERT INTO answers VALUES ($1, $2, $3)', [kind, statement, outcome]);
    }
  }`,
  'producer.ts': `import { withTransaction } from 'relaybox/postgres/lambda';
    import { ask } from './ask.ts';
    export const handler = (_, context) => withTransaction(async ({ tx, inbox }) => {
      await ask(tx, 'producer');
      return inbox.add({ messageType: 'asked', payload: {} });
    }, { context });`,
  'handler.ts': `import { inboxHandler } from 'relaybox/postgres/lambda';
    import { ask } from './ask.ts';
    export const handler = inboxHandler({ messageType: 'asked' }, (_, { tx }) => ask(tx, 'handler'));`,
};

const ANSWERS = "SELECT json_object_agg(kind || ': ' || statement, outcome) AS answers FROM answers";
const answersIn = ([row]: readonly Record<string, unknown>[]) => row?.['answers'];
const load = async (project: string, file: string) => (await import(join(project, `${file}.ts`))).handler;

async function inBox(project: string, logins: true | typeof LISTED) {
  const box = await testRelaybox({ migrations: join(project, 'migrations'), logins });
  try {
    await (await load(project, 'producer'))({}, box.context());
    await box.runUntilIdle({ handlers: [await load(project, 'handler')] });
    return answersIn(await box.query(ANSWERS));
  } finally {
    await box.close();
  }
}

/**
 * The template's own migrations run as a master that is no superuser. Each function then gets the login in its secret.
 * On Supabase and Neon, that master has `BYPASSRLS`.
 */
async function deployed(project: string, attribute = 'NOBYPASSRLS') {
  const server = await startRdsLike();
  onTestFinished(server.stop);
  await server.admin.query(`ALTER ROLE master ${attribute}`);
  onTestFinished(closeConnections);
  const lambda = await new Lambda({ host: '127.0.0.1', port: server.port, tls: false }).start(master);
  const stack = new Stack(lambda);
  // Inside the repository, Node would take the trigger's code for an ES module.
  const folder = mkdtempSync(join(tmpdir(), 'relaybox-policies-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  cpSync(join(project, 'cdk.out'), folder, { recursive: true });
  const { Resources: resources } = JSON.parse(readFileSync(join(folder, 'Shop.template.json'), 'utf8'));
  // The stand-in would generate the master's password too.
  for (const id of Object.keys(resources)) if (id.startsWith('Login')) delete resources[id];
  const { status, reason } = await stack.deploy({ folder, resources });
  if (status !== 'COMPLETE') return reason;

  const app = new URL('app', server.url).href;
  for (const kind of ['producer', 'handler']) {
    const { username, password } = Object(lambda.secrets.get(stack.find(new RegExp(`Logins${kind}`))));
    const url = urlAs(app, username, password);
    const settings = readSettings({ RELAYBOX_DATABASE_URL: url, RELAYBOX_SCHEMA: 'relaybox' });
    const context = { ...lambdaContext(), [HARNESS]: { settings, telemetry: silent } };
    await (await load(project, kind))({}, context);
  }
  return answersIn(await query('postgres', app, ANSWERS));
}

test.each([
  ['true', true as const],
  ['a prefix, a role and a list', LISTED],
])('with logins set to %s, each policy has one outcome everywhere', async (_, logins) => {
  const expected = Object.fromEntries(
    PATTERNS.flatMap(([statement, usual, ...listed]) =>
      ['producer', 'handler'].map((kind, column) => [
        `${kind}: ${statement}`,
        logins === true ? usual : (listed[column] ?? usual),
      ]),
    ),
  );
  const app = appOf(`const relaybox = service({ logins: ${JSON.stringify(logins)} });
    relaybox.addMigration('Tables', { folder: 'migrations' });
    relaybox.addProducer('Ask', { entry: 'producer.ts', expectedConcurrency: 1 });
    relaybox.addHandler('Answer', { messageType: 'asked', entry: 'handler.ts' })`);

  const laptop = await laptopWith({ RELAYBOX_LOCAL_POSTGRES_URL: '' }, { ...PROJECT, 'app.mjs': app });
  await laptop.invoke('Ask');
  await expect.poll(async () => answersIn(await laptop.rows(ANSWERS))).toEqual(expected);
  await laptop.stop();

  expect(await inBox(laptop.cwd, logins), 'in a box').toEqual(expected);
  expect(await deployed(laptop.cwd), 'deployed').toEqual(expected);

  const refusal = String(await deployed(laptop.cwd, 'BYPASSRLS'));
  expect(refusal).toContain('row-level security: public.forced_view (on public.forced). Add a migration');
  laptop.save('migrations/2.sql', /ALTER VIEW .*?;/.exec(refusal)?.[0] ?? '');
  laptop.synth();
  const named = NAMED_IN_THE_MANUAL.flatMap((statement) =>
    ['producer', 'handler'].map((kind) => [`${kind}: ${statement}`, BOTH]),
  );
  expect(await deployed(laptop.cwd, 'BYPASSRLS'), 'deployed by an owner that bypasses policies').toEqual({
    ...expected,
    ...Object.fromEntries(named),
  });
});
