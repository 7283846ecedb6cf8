import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  App,
  AssetStaging,
  CfnResource,
  Duration,
  aws_lambda as lambda,
  NestedStack,
  Stack,
  aws_secretsmanager as secrets,
} from 'aws-cdk-lib';
import { Annotations, Match, Template } from 'aws-cdk-lib/assertions';
import { Trigger } from 'aws-cdk-lib/triggers';
import type { Construct } from 'constructs';
import { describe, expect, test } from 'vitest';
import { Database, Engine, type Relaybox, type RelayboxProps } from '../../../../infra/index.ts';
import { part, relayboxIn, synthProblems } from '../../../support/infra/checked-app.ts';
import { inline } from '../../../support/infra/inline.ts';
import { scratchFolder } from '../../../support/scratch.ts';

const LOGINS = { logins: { tables: ['orders'], roles: ['staff'] } };

function project(): { entry: string; folder: string } {
  const root = scratchFolder();
  const [entry, folder] = [join(root, 'migrate.ts'), join(root, 'migrations')];
  mkdirSync(folder);
  writeFileSync(entry, 'export const handler = async () => 1;');
  writeFileSync(join(folder, '001.sql'), 'CREATE TABLE orders ()');
  return { entry, folder };
}

function producer(scope: Construct, id = 'Api'): lambda.Function {
  const runtime = lambda.Runtime.NODEJS_24_X;
  return new lambda.Function(scope, id, {
    code: inline,
    handler: 'index.handler',
    runtime,
    timeout: Duration.seconds(9),
  });
}

/** Synthesises a stack, which fails on a circular dependency. */
function deployed(build: (relaybox: Relaybox) => void, props: Partial<RelayboxProps> = {}, parts = part()) {
  AssetStaging.clearAssetHashCache();
  build(relayboxIn(parts, props));
  const all = Template.fromStack(parts.stack).toJSON()['Resources'];
  const id = (start: string): string => {
    const found = Object.keys(all).filter((each) => new RegExp(`^${start}[\\dA-F]{8}`).test(each));
    expect(found, start).toHaveLength(1);
    return found[0] ?? '';
  };
  const get = (start: string) => all[id(start)];
  return {
    all,
    id,
    get,
    variables: (start: string) => get(start).Properties.Environment.Variables,
    ...parts,
  };
}

const [FIRST, OWN, LAST] = ['RelayboxMigrationFirst', 'RelayboxTables', 'RelayboxMigration'];

describe('a deployment', () => {
  test.each([
    ['without logins', {}],
    ['with logins', LOGINS],
  ])("%s runs Relaybox's tables, each call in order, the grants, and then the functions", (_, props) => {
    const { id, get, stack } = deployed((relaybox) => {
      relaybox.addHandler('Invoice', { messageType: 'order.placed', code: inline });
      relaybox.addMigration('Tables', project());
      relaybox.addMigration('Seeds', { entry: project().entry });
    }, props);
    const order = [
      `${FIRST}Trigger`,
      `${OWN}Trigger`,
      'RelayboxSeedsTrigger',
      `${LAST}Trigger`,
      'RelayboxInvoiceFunction',
    ];
    for (const [place, later] of order.slice(1).entries())
      expect(get(later).DependsOn).toContain(id(order[place] ?? ''));
    expect(synthProblems({ stack })).not.toContain('Relaybox/Tables');
  });

  test("starts only after all that Relaybox's trigger waits for, even if the app adds that later", () => {
    const { get } = deployed((relaybox) => {
      relaybox.addMigration('Tables', project());
      const creation = new CfnResource(Stack.of(relaybox), 'CreateDatabase', { type: 'Custom::Database' });
      relaybox.migration.trigger?.executeAfter(creation);
    });
    const needs = get(`${LAST}Trigger`).DependsOn.filter((each: string) => !each.includes('Trigger'));
    expect(needs).toContain('CreateDatabase');
    expect(get(`${FIRST}Trigger`).DependsOn).toEqual(needs);
  });

  test('updates a nested stack after the grants', () => {
    const { all, id } = deployed((relaybox) => {
      relaybox.addMigration('Tables', project());
      relaybox.grantProduce(producer(new NestedStack(Stack.of(relaybox), 'Web')));
    });
    expect(all[id('WebNestedStackWebNestedStackResource')].DependsOn).toContain(id(`${LAST}Trigger`));
  });

  test('sets up no login in the first run, which has every other setting of the migration', () => {
    const { get, variables } = deployed((relaybox) => {
      relaybox.addMigration('Tables', project());
      relaybox.grantProduce(producer(Stack.of(relaybox)));
      relaybox.migration.function.addEnvironment('NODE_EXTRA_CA_CERTS', '/opt/ca.pem');
    }, LOGINS);
    const { RELAYBOX_LOGINS, ...others } = variables(`${LAST}Function`);
    expect(JSON.stringify(RELAYBOX_LOGINS)).toContain('staff');
    expect(variables(`${FIRST}Function`)).toEqual({
      ...others,
      RELAYBOX_MIGRATION_VERSION: expect.anything(),
    });
    const { Description, Environment, RecursiveLoop, ...same } = get(`${LAST}Function`).Properties;
    expect(get(`${FIRST}Function`).Properties).toMatchObject(same);
  });

  test('on SQL Server creates the database in the first run', () => {
    const parts = part();
    const secret = new secrets.Secret(parts.stack, 'Sql') as secrets.ISecret;
    const database = Database.fromSecret(secret, {
      databaseName: 'app',
      hostname: 'sql.internal',
      engine: Engine.SQLSERVER,
    });
    const props = { ...LOGINS, database, migration: { createDatabase: true } };
    const { variables } = deployed((relaybox) => relaybox.addMigration('Tables', project()), props, parts);
    expect(variables(`${FIRST}Function`).RELAYBOX_CREATE_DATABASE).toBe('true');
    expect(JSON.stringify(variables(`${OWN}Function`).RELAYBOX_DATABASE)).toContain('sqlserver');
  });
});

describe('your function', () => {
  test("has the migration's login, network and timeout, and no other login's secret", () => {
    const { get, variables, id } = deployed(
      (relaybox) =>
        relaybox.addMigration('Tables', { ...project(), memorySize: 1024, environment: { STAGE: 'dev' } }),
      { ...LOGINS, migration: { timeout: Duration.minutes(9) } },
    );
    const { VpcConfig } = get(`${LAST}Function`).Properties;
    expect(get(`${OWN}Function`).Properties).toMatchObject({ VpcConfig, Timeout: 540, MemorySize: 1024 });
    const { RELAYBOX_DATABASE } = variables(`${LAST}Function`);
    expect(variables(`${OWN}Function`)).toMatchObject({ RELAYBOX_DATABASE, STAGE: 'dev' });
    const { Statement } = get(`${OWN}FunctionRoleDefaultPolicy`).Properties.PolicyDocument;
    expect(Statement).toMatchObject([{ Resource: { Ref: id('Secret') } }]);
  });

  test('has its own folder in its bundle, with the targets of links', () => {
    const [one, other] = [project(), project()];
    symlinkSync(join(other.folder, '001.sql'), join(one.folder, '002.sql'));
    writeFileSync(join(other.folder, '001.sql'), 'SELECT 2');
    const { get, stack } = deployed((relaybox) => {
      relaybox.addMigration('Tables', one);
      relaybox.addMigration('Other', { ...other, entry: one.entry });
    });
    writeFileSync(join(other.folder, '001.sql'), 'changed after the synth');
    const read = (fn: string, file: string) => {
      const asset = `asset.${get(`${fn}Function`).Properties.Code.S3Key.replace('.zip', '')}`;
      return readFileSync(join(App.of(stack)?.outdir ?? '', asset, 'migrations', file), 'utf8');
    };
    expect([read(OWN, '001.sql'), read(OWN, '002.sql')]).toEqual(['CREATE TABLE orders ()', 'SELECT 2']);
    expect(read('RelayboxOther', '001.sql')).toBe('SELECT 2');
  });

  test('keeps its login if it is passed to grantProduce', () => {
    const { variables } = deployed(
      (relaybox) => relaybox.grantProduce(relaybox.addMigration('Tables', project())),
      LOGINS,
    );
    expect(variables(`${OWN}Function`).RELAYBOX_DATABASE).toEqual(
      variables(`${LAST}Function`).RELAYBOX_DATABASE,
    );
  });
});

describe('a later deployment', () => {
  type Files = ReturnType<typeof project>;

  test.each<[string, (files: Files) => object | undefined]>([
    ['a new file', ({ folder }) => void writeFileSync(join(folder, '002.sql'), 'SELECT 1')],
    ['new code', ({ entry }) => void writeFileSync(entry, 'export const handler = async () => 2;')],
    ['a new variable', () => ({ STAGE: 'prod' })],
  ])('with %s has a new trigger, which no rollback can run, and grants again', (_, change) => {
    const files = project();
    const before = deployed((relaybox) => relaybox.addMigration('Tables', files), LOGINS);
    const environment = { ...change(files) };
    const after = deployed((relaybox) => {
      const fn = relaybox.addMigration('Tables', files);
      for (const [name, value] of Object.entries(environment)) fn.addEnvironment(name, String(value));
    }, LOGINS);
    expect(after.id(`${OWN}Trigger`)).not.toBe(before.id(`${OWN}Trigger`));
    expect(after.id(`${FIRST}Trigger`)).not.toBe(before.id(`${FIRST}Trigger`));
    expect(after.id(`${LAST}Trigger`)).toBe(before.id(`${LAST}Trigger`));
    expect(after.get(`${LAST}Trigger`).Properties).not.toEqual(before.get(`${LAST}Trigger`).Properties);
    // Lambda publishes no version of an unchanged function.
    expect(after.variables(`${LAST}Function`)).not.toEqual(before.variables(`${LAST}Function`));
  });

  test('without a change has the same template', () => {
    const files = project();
    const [before, after] = [1, 2].map(
      () => deployed((relaybox) => relaybox.addMigration('Tables', files)).all,
    );
    expect(after).toEqual(before);
  });

  test("publishes every version again if only the database's address changes", () => {
    const { all } = deployed((relaybox) => relaybox.addMigration('Tables', project()));
    const versions = Object.keys(all).filter((id) => all[id].Type === 'AWS::Lambda::Version');
    expect(versions.map((id) => all[id].Properties.Description)).toEqual(
      Array(3).fill('db.internal:5432/app'),
    );
  });
});

test('on an emulator, the rule starts the first run, and each success starts the next', () => {
  const stack = new Stack(new App({ context: { 'relaybox:emulator': true } }), 'App');
  const secret = new secrets.Secret(stack, 'Secret') as secrets.ISecret;
  const database = Database.fromSecret(secret, { databaseName: 'app', hostname: 'postgres' });
  const { get, id } = deployed(
    (relaybox) => {
      relaybox.addMigration('Tables', project());
      relaybox.addMigration('Seeds', project());
    },
    {},
    { ...part(), stack, database },
  );
  const arnOf = (name: string) => ({ 'Fn::GetAtt': [id(`${name}Function`), 'Arn'] });
  expect(get(`${LAST}Rule`).Properties.Targets).toMatchObject([{ Arn: arnOf(FIRST) }]);
  expect(get(`${LAST}RulePermission`).Properties.FunctionName).toEqual(arnOf(FIRST));
  const next = [FIRST, OWN, 'RelayboxSeeds'].map(
    (name) => get(`${name}Next`).Properties.DestinationConfig.OnSuccess.Destination,
  );
  expect(next).toEqual([OWN, 'RelayboxSeeds', LAST].map(arnOf));
});

describe('the synth', () => {
  test.each<[string, (files: ReturnType<typeof project>) => object, RegExp]>([
    [
      'no entry and no folder',
      () => ({ entry: undefined, folder: undefined }),
      /of App\/Relaybox needs a `folder`/,
    ],
    ['a baseline with an entry', () => ({ baseline: 'none' }), /`baseline` would have no effect/],
    ['a missing entry', () => ({ entry: 'absent.ts' }), /absent\.ts does not exist/],
    ['a missing folder', () => ({ folder: 'absent' }), /The folder .*absent does not exist/],
    ['a file as the folder', ({ entry }) => ({ folder: entry }), /is a file, but `folder` must be a folder/],
  ])('refuses %s', (_, wrong, reason) => {
    const files = project();
    expect(() => relayboxIn(part()).addMigration('Tables', { ...files, ...wrong(files) })).toThrow(reason);
  });

  test('refuses a folder that contains its own output', () => {
    const files = project();
    const stack = new Stack(new App({ outdir: join(files.folder, 'cdk.out') }), 'App');
    const secret = new secrets.Secret(stack, 'Secret') as secrets.ISecret;
    const database = Database.fromSecret(secret, { databaseName: 'app', hostname: 'postgres' });
    const relaybox = relayboxIn({ ...part(), stack, database });
    expect(() => relaybox.addMigration('Tables', files)).toThrow('contains the output of the synth');
  });

  test('refuses the call with atDeploy: false', () => {
    const relaybox = relayboxIn(part(), { tables: { schema: 'public' }, migration: { atDeploy: false } });
    expect(() => relaybox.addMigration('Tables', project())).toThrow('migration.atDeploy is false');
  });

  test("names grantProduce on a trigger's function as the cause of a cycle, and no other producer", () => {
    const parts = part();
    const relaybox = relayboxIn(parts);
    const [seed, api] = [producer(parts.stack, 'Seed'), producer(parts.stack)];
    for (const fn of [seed, api]) relaybox.grantProduce(fn);
    api.addAlias('live');
    new Trigger(parts.stack, 'RunSeed', { handler: seed });
    expect(synthProblems(parts).match(/`grantProduce` on \S+ makes a circular dependency/g)).toEqual([
      '`grantProduce` on App/Seed makes a circular dependency',
    ]);
  });
});

test("grantProduce takes a function with a version of its own named 'CurrentVersion'", () => {
  const { variables } = deployed((relaybox) => {
    const fn = producer(Stack.of(relaybox));
    new lambda.Version(fn, 'CurrentVersion', { lambda: fn as lambda.IFunction });
    relaybox.grantProduce(fn);
  });
  expect(Object.keys(variables('Api')).join()).toContain('RELAYBOX_');
});

describe('a migration that fails', () => {
  test('ends by its own timeout, before its trigger would call it again', () => {
    const { get } = deployed((relaybox) => relaybox.addMigration('Tables', { folder: project().folder }));
    expect([FIRST, OWN, LAST].map((name) => get(`${name}Trigger`).Properties.Timeout)).toEqual(
      Array(3).fill('900000'),
    );
  });

  test('is foreseen by a warning, for a timeout or a baseline that cannot work', () => {
    const { stack } = deployed(
      (relaybox) => relaybox.addMigration('Tables', { folder: project().folder, baseline: '001' }),
      { migration: { timeout: Duration.minutes(15) } },
    );
    for (const advice of ['at most 14 minutes', "write '001.sql'"])
      Annotations.fromStack(stack).hasWarning('*', Match.stringLikeRegexp(advice));
  });

  test("reports the database's reason in a size that CloudFormation takes, and keeps the entry's exports", () => {
    const { entry } = project();
    writeFileSync(
      entry,
      `export const other = 1;
      export function handler() { throw new Error('"é"'.repeat(3000), { cause: new Error('no such type') }); }`,
    );
    const { get, stack } = deployed((relaybox) => relaybox.addMigration('Tables', { entry }));
    const { Code, Handler } = get(`${OWN}Function`).Properties;
    const cwd = join(App.of(stack).outdir, `asset.${Code.S3Key.replace('.zip', '')}`);
    const invoke = `import('./index.mjs').then(({ handler, other }) =>
      handler().catch(({ message, stack }) => console.log(JSON.stringify([other, message, stack]))))`;
    const answer = execFileSync(process.execPath, ['-e', invoke], { cwd, stdio: 'pipe' });
    expect(Handler).toBe('index.handler');
    expect(String(answer)).toMatch(/^\[1,"Error: no such type/);
    expect(answer.length).toBeLessThan(2_500);
  });
});
