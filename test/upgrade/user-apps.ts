/** The apps that a release tells its users to write. Each is synthesised as it stands there, with any release's package. */
import { execFile } from 'node:child_process';
import { globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { CloudAssembly } from 'aws-cdk-lib/cx-api';
import { onTestFinished } from 'vitest';
import { blocksIn, section } from '../support/app-page.ts';
import { withSources } from '../support/guides.ts';
import type { Template } from './cloudformation.ts';

/** An app's files by their paths. `cdk.json` names its entry, and has its settings. */
export type Files = Readonly<Record<string, string>>;

const TABLES = 'CREATE TABLE orders (id text PRIMARY KEY); CREATE TABLE invoices (order_id text NOT NULL);';
const CONFIG = '{ "app": "node app.ts" }';

const read = (...path: readonly string[]) => readFileSync(join(...path), 'utf8');

/** The blocks whose first line names their file. */
function namedBlocks(page: string): Files {
  const blocks = blocksIn(page, 'ts').filter((code) => code.startsWith('// '));
  return Object.fromEntries(blocks.map((code) => [code.split(/\s/)[1], code]));
}

export function readme(release: string): Files {
  const [block = ''] = blocksIn(section('Deploy it', join(release, 'README.md')), 'ts');
  const app = block.replace(
    '\n\n',
    `
    import * as cdk from 'aws-cdk-lib';
    const stack = new cdk.Stack(new cdk.App(), 'Readme');
    const cluster = new cdk.aws_rds.DatabaseCluster(stack, 'Cluster', {
      engine: cdk.aws_rds.DatabaseClusterEngine.auroraPostgres({ version: cdk.aws_rds.AuroraPostgresEngineVersion.VER_17_7 }),
      writer: cdk.aws_rds.ClusterInstance.serverlessV2('Writer'),
      vpc: new cdk.aws_ec2.Vpc(stack, 'Vpc'),
    });
    const alarmTopic = new cdk.aws_sns.Topic(stack, 'Alarms');
    `,
  );
  return {
    ...namedBlocks(read(release, 'README.md')),
    'app.ts': app.replaceAll('(this, ', '(stack, '),
    'migrations/1.sql': TABLES,
    'cdk.json': CONFIG,
  };
}

export function startGuide(release: string): Files {
  return {
    ...namedBlocks(read(release, 'docs/start.md')),
    'app.ts': `import { App } from 'aws-cdk-lib';
      import { ShopStack } from './lib/shop-stack.ts';
      new ShopStack(new App(), 'ShopStack');`,
    'migrations/1.sql': TABLES,
    'cdk.json': CONFIG,
  };
}

export function example(release: string, name: string, context: object = {}): Files {
  const cwd = join(release, 'examples', name);
  const paths = globSync('**/*.{ts,sql,json}', { cwd });
  const files = Object.fromEntries(paths.map((path) => [path, read(cwd, path)]));
  return { ...files, 'cdk.json': withContext(read(cwd, 'cdk.json'), context) };
}

/** A clone takes the new release's code, and keeps only its own settings. */
export function readyMadeApp(release: string, context: object = {}): Files {
  const [advised = ''] = blocksIn(section('Deploy it', join(release, 'infra/README.md')), 'json');
  const settings = { ...JSON.parse(`{${advised.trim().replace(/,$/, '')}}`), ...context };
  const config = JSON.stringify({ ...JSON.parse(read(release, 'cdk.json')), app: 'node infra/app.ts' });
  return { 'cdk.json': withContext(config, settings) };
}

function withContext(config: string, context: object): string {
  const parsed = JSON.parse(config);
  return JSON.stringify({ ...parsed, context: { ...parsed.context, ...context } });
}

/** Runs the app with the package and the CDK in `release`. It answers each stack's template, in their order of deployment. */
export async function synthesise(files: Files, release: string): Promise<Record<string, Template>> {
  const scratch = mkdtempSync(join(tmpdir(), 'relaybox-app-'));
  onTestFinished(() => rmSync(scratch, { recursive: true, force: true }));
  // Inside the app's folder, Node would load the CDK's own functions as ES modules.
  const [folder, CDK_OUTDIR] = [join(scratch, 'app'), join(scratch, 'cdk.out')];
  mkdirSync(folder);
  for (const name of ['node_modules', 'infra']) symlinkSync(resolve(release, name), join(folder, name));
  for (const [path, text] of Object.entries({ ...files, 'package.json': '{ "type": "module" }' })) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), withSources(text, release));
  }
  const { app, context = {} } = JSON.parse(files['cdk.json'] ?? '');
  const env = { ...process.env, CDK_OUTDIR, CDK_CONTEXT_JSON: JSON.stringify(context) };
  await promisify(execFile)(process.execPath, [app.replace('node ', '')], { cwd: folder, env });
  const stacks = new CloudAssembly(CDK_OUTDIR).stacksRecursively;
  return Object.fromEntries(
    stacks.map(({ stackName, template }) => [
      stackName,
      { folder: CDK_OUTDIR, resources: template.Resources },
    ]),
  );
}
