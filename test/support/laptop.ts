import { execFileSync } from 'node:child_process';
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { inject } from 'vitest';
import { query } from '../../local/database/database.ts';
import { withSources } from './guides.ts';
import { local } from './local.ts';
import { projectFolder } from './project-folder.ts';

/** A CDK app. While the file `hold` exists, a synth that has bundled its functions writes `held`, and waits. */
export const appOf = (body: string) => `import fs from 'node:fs';
  import cdk from 'aws-cdk-lib';
  import { Database, Destination, handlerCode, Relaybox } from 'relaybox/cdk';
  const app = new cdk.App(), stack = new cdk.Stack(app, 'Shop'), lambda = cdk.aws_lambda;
  const fn = (scope, id, entry, bundling, environment) => new lambda.Function(scope, id, { code: handlerCode(entry, bundling),
    handler: 'index.handler', runtime: lambda.Runtime.NODEJS_24_X, timeout: cdk.Duration.minutes(5), environment });
  const service = (props) => new Relaybox(stack, 'Relaybox', { ...props, source: 'shop', tables: { schema: 'relaybox' }, monitoring: false,
    database: Database.fromSecret(new cdk.aws_secretsmanager.Secret(stack, 'Login'), { hostname: 'db.test', databaseName: 'app' }) });
  ${body};
  if (fs.existsSync('hold')) for (const each of app.node.findAll()) if (each instanceof lambda.CfnFunction) each.stack.resolve(each.code);
  while (fs.existsSync('hold')) { fs.writeFileSync('held', ''); await new Promise((go) => setTimeout(go, 50)); }
  fs.rmSync('held', { force: true });`;

/** Runs `relaybox local` on a project whose CDK app is `app.mjs`. */
export const laptop = (files: Record<string, string>, ...args: string[]) => laptopWith({}, files, ...args);

export async function laptopWith(
  variables: NodeJS.ProcessEnv,
  files: Record<string, string>,
  ...args: string[]
) {
  const cwd = projectFolder(
    Object.fromEntries(Object.entries(files).map(([name, text]) => [name, withSources(text)])),
  );
  const env = {
    ...process.env,
    CDK_VALIDATION: 'false',
    RELAYBOX_LOCAL_POSTGRES_URL: inject('postgresUrl'),
    ...variables,
  };
  const synth = () =>
    execFileSync(process.execPath, ['app.mjs'], {
      cwd,
      env: { ...env, CDK_OUTDIR: 'cdk.out' },
      stdio: 'pipe',
    });
  synth();
  const options = ['--app', 'cdk.out', '--synth', `"${process.execPath}" app.mjs`, '--port', '0', '--json'];
  const run = local([...options, ...args], cwd, undefined, env);
  const at = JSON.parse((await run.says(/^\{"http".*\}$/m))[0]);
  return {
    ...run,
    cwd,
    at,
    synth,
    rows: (sql: string) => query('postgres', at.database, sql),
    invoke: async (name: string, body = '{}') =>
      (await fetch(`${at.http}/invoke/${name}`, { method: 'POST', body })).json(),
    /** Also forgets the output so far. */
    save(name: string, text: string) {
      run.output.text = '';
      writeFileSync(join(cwd, name), withSources(text));
    },
    isHeld: () => existsSync(join(cwd, 'held')),
    release: () => rmSync(join(cwd, 'hold')),
    async stop() {
      run.child.kill('SIGINT');
      await run.ended;
    },
  };
}
