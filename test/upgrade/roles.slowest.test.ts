/** A stack's `logins.roles` changes, in deployments that succeed and that fail. Its master is no superuser. */
import { mkdtempSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import type * as Cdk from 'aws-cdk-lib';
import { expect, inject, onTestFinished, test } from 'vitest';
import * as current from '../../infra/index.ts';
import type { BuiltRelease } from '../releases/build.ts';
import { entryOf } from '../releases/support/installation.ts';
import { master, startRdsLike } from '../support/rds-like.ts';
import { Stack, type Template } from './cloudformation.ts';
import { Lambda } from './lambda.ts';

// The CDK's CloudFormation rules take seconds to load, and other tests run them.
process.env['CDK_VALIDATION'] = 'false';

async function synth(port: number, roles: string[] | true, release?: BuiltRelease): Promise<Template> {
  const cdk: typeof Cdk = createRequire(resolve(release?.folder ?? '.', 'package.json'))('aws-cdk-lib');
  const { Database, Relaybox }: typeof current = release ? await entryOf(release, './cdk') : current;
  // Inside the repository, Node would take the providers' code for an ES module.
  const outdir = mkdtempSync(join(tmpdir(), 'relaybox-roles-'));
  onTestFinished(() => rmSync(outdir, { recursive: true, force: true }));
  const app = new cdk.App({ outdir });
  const shop = new cdk.Stack(app, 'Shop');
  const secret = cdk.aws_secretsmanager.Secret.fromSecretNameV2(shop, 'Login', 'login');
  const database = Database.fromSecret(secret, {
    hostname: '127.0.0.1',
    port,
    databaseName: 'app',
    tls: false,
  });
  const logins = roles === true || { roles };
  const relaybox = new Relaybox(shop, 'Relaybox', { source: 'shop', database, logins });
  const code = cdk.aws_lambda.Code.fromInline('export const handler = () => {};');
  relaybox.addHandler('Paid', { messageType: 'paid', code });
  new cdk.CfnWaitConditionHandle(shop, 'Last').node.addDependency(relaybox);
  const { template } = app.synth({ skipValidation: true }).getStackArtifact('Shop');
  return { folder: app.outdir, resources: template.Resources };
}

async function deployed(first: string[], release?: BuiltRelease) {
  const server = await startRdsLike();
  onTestFinished(server.stop);
  await server.admin.query(
    'SET ROLE master; CREATE ROLE auditor; CREATE ROLE sweeper; CREATE ROLE gate NOINHERIT IN ROLE sweeper',
  );
  const lambda = await new Lambda().start(master);
  const stack = new Stack(lambda);
  expect(await stack.deploy(await synth(server.port, first, release))).toMatchObject({ status: 'COMPLETE' });
  const { username } = Object(lambda.secrets.get(stack.find(/Loginshandler/)));
  await server.admin.query(`GRANT auditor TO ${username}`);

  async function held(): Promise<string[]> {
    const text =
      'SELECT roleid::regrole::text AS name FROM pg_auth_members WHERE member = $1::regrole ORDER BY 1';
    return (await server.admin.query(text, [username])).rows.map(({ name }) => name);
  }

  /** Until the last resource is done, the login must keep each role that it had. Resolves to its roles afterwards. */
  async function deploy(roles: string[] | true, options: { fails?: boolean; release?: BuiltRelease } = {}) {
    const before = await held();
    let atLast: string[] = [];
    const { status, events } = await stack.deploy(
      await synth(server.port, roles, options.release),
      async (id) => {
        if (id !== 'Last') return;
        atLast = await held();
        if (options.fails) throw new Error('The last resource failed');
      },
    );
    expect(status).toBe(options.fails ? 'UPDATE_ROLLBACK_COMPLETE' : 'COMPLETE');
    expect(events.filter((event) => event.status !== 'SUCCESS')).toEqual([]);
    expect(atLast).toEqual(expect.arrayContaining([...before, ...(roles === true ? [] : roles)]));
    return await held();
  }
  return deploy;
}

test("a role goes with the deployment that removes it, and a rollback leaves the previous roles and a DBA's", async () => {
  const deploy = await deployed(['sweeper']);
  expect(await deploy(['gate'], { fails: true })).toEqual(['auditor', 'sweeper']);
  expect(await deploy(['gate'])).toEqual(['auditor', 'gate']);
  expect(await deploy(['sweeper'])).toEqual(['auditor', 'sweeper']);
  expect(await deploy(true)).toEqual(['auditor']);
  expect(await deploy(['sweeper'], { fails: true })).toEqual(['auditor']);
});

test.each(inject('builds').slice(-1))(
  'a role that $version has granted is revoked too, and is back with that release',
  async (release) => {
    const deploy = await deployed(['sweeper'], release);
    expect(await deploy(['sweeper'], { fails: true })).toEqual(['auditor', 'sweeper']);
    await deploy(['sweeper']);
    expect(await deploy(['gate'])).toEqual(['auditor', 'gate']);
    expect(await deploy(['sweeper'], { release })).toContain('sweeper');
  },
);
