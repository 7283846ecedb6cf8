/** Compiles and synthesises the steps that cannot run here: the ready-made app's for AWS, and those for SQL Server. */
import { spawnSync } from 'node:child_process';
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { Match, Template } from 'aws-cdk-lib/assertions';
import { expect, test } from 'vitest';
import { synthWarnings } from '../../local/assembly/warnings.ts';
import { fenced, httpApi } from '../support/app-additions.ts';
import { blocksIn, copyClone, ownFunctions, saveBlocks, section } from '../support/app-page.ts';
import { emulatorSteps } from '../support/emulator-steps.ts';
import { withSources } from '../support/guides.ts';
import { scratchFolder } from '../support/scratch.ts';

const sqlServer = section('Start on SQL Server', 'docs/engines.md');
const [migrate = '', instance = ''] = blocksIn(sqlServer, 'ts');

function node(cwd: string, file: string, env = {}): void {
  const { status, stdout, stderr } = spawnSync(process.execPath, [file], {
    cwd,
    env: { ...process.env, ...env },
    encoding: 'utf8',
  });
  expect(status, stdout + stderr).toBe(0);
}

function compile(folder: string, include: readonly string[], options = {}): void {
  // The blocks import the package's sources by absolute paths.
  const compilerOptions = { ...options, rewriteRelativeImportExtensions: false };
  writeFileSync(
    join(folder, 'tsconfig.json'),
    JSON.stringify({ extends: resolve('tsconfig.json'), compilerOptions, include }),
  );
  node(folder, resolve('node_modules/typescript/bin/tsc'));
}

/** Runs an app as the CDK's command line does, and expects no warning. */
function synthesise(folder: string, app: string, context: object): Template {
  const CDK_OUTDIR = join(folder, 'cdk.out');
  node(folder, app, { CDK_OUTDIR, CDK_CONTEXT_JSON: JSON.stringify(context) });
  expect(synthWarnings(CDK_OUTDIR)).toEqual([]);
  return Template.fromString(readFileSync(join(CDK_OUTDIR, 'Relaybox.template.json'), 'utf8'));
}

function cloneWith(text: string) {
  const clone = copyClone(scratchFolder());
  saveBlocks(clone, withSources(section('Deploy it') + text));
  const { context } = JSON.parse(readFileSync(join(clone, 'cdk.json'), 'utf8'));
  return { clone, synth: (settings = {}) => synthesise(clone, 'infra/app.ts', { ...context, ...settings }) };
}

/** Makes each replacement that the steps for SQL Server name. */
function forSqlServer(text: string): string {
  const pairs = [...sqlServer.matchAll(/replace `(.+?)` with `(.+?)`/gi)];
  return pairs.reduce((changed, [, from = '', to = '']) => changed.replaceAll(from, to), text);
}

function expectOutputs(template: Template, text: string): void {
  const outputs = Object.keys(template.findOutputs('*'));
  for (const [, name = ''] of text.matchAll(/<(\w+)>/g))
    expect(
      outputs.filter((output) => output.includes(name)),
      name,
    ).toHaveLength(1);
}

test('the trial has the outputs that its commands name', () => {
  const text = section('Try it on AWS');
  expectOutputs(cloneWith(text).synth(), text);
});

test('the pasted settings give Relaybox a schema, and an app without that line keeps its tables in public', () => {
  const { synth } = cloneWith(ownFunctions());
  const schemasOf = (template: Template) =>
    new Set(
      Object.values(template.findResources('AWS::Lambda::Function')).flatMap(
        ({ Properties }) => Properties.Environment?.Variables?.RELAYBOX_SCHEMA ?? [],
      ),
    );
  expect(schemasOf(synth())).toEqual(new Set(['messaging']));
  expect(schemasOf(synth({ 'relaybox:schema': undefined }))).toEqual(new Set(['public']));
});

test.each([
  ['the app', {}],
  ['a trial without the example', { 'relaybox:trial': true, 'relaybox:example': false }],
])('%s brings your message to its inbox, and has the outputs that its commands name', (_, settings) => {
  const text = ownFunctions() + section('Deploy it', 'docs/start.md') + section('See an alarm');
  const template = cloneWith(text).synth(settings);
  template.hasResourceProperties('AWS::Events::Rule', {
    EventPattern: { 'detail-type': ['order.placed'] },
    Targets: [{ Arn: { 'Fn::GetAtt': [Match.stringLikeRegexp('Ingest'), 'Arn'] } }],
  });
  const [, alarm = 'no alarm'] = /until it prints `(.+?)`/.exec(text) ?? [];
  expect(JSON.stringify(template.findResources('AWS::CloudWatch::Alarm'))).toContain(alarm);
  expectOutputs(template, text + emulatorSteps.deploy + emulatorSteps.order);
});

test("the app's blocks compile, and give the functions a way out", () => {
  const { clone, synth } = cloneWith(ownFunctions());
  appendFileSync(join(clone, 'infra/app.ts'), blocksIn(section('Settings'), 'ts').join(''));
  compile(clone, ['app', 'infra/app.ts']);
  const template = synth({ 'relaybox:egress': 'nat' });
  template.resourceCountIs('AWS::EC2::NatGateway', 1);
  template.hasResourceProperties('AWS::EC2::SecurityGroup', {
    SecurityGroupEgress: Match.arrayWith([Match.objectLike({ CidrIp: '0.0.0.0/0', ToPort: 587 })]),
  });
});

test('the app takes an HTTP API, and producers of other repositories', () => {
  const { clone, synth } = cloneWith(ownFunctions() + httpApi);
  const [external] =
    /relaybox\.addExternalFunction\(.*\)/.exec(readFileSync('docs/without-cdk.md', 'utf8')) ?? [];
  appendFileSync(
    join(clone, 'infra/app.ts'),
    `new CfnOutput(stack, 'Policy', { value: ${external}.policy.managedPolicyArn });`,
  );
  const template = synth({
    'relaybox:inboxes': [{ source: 'orders-service' }, { source: 'payments', messageTypes: ['paid'] }],
  });
  template.hasResourceProperties('AWS::ApiGatewayV2::Route', { AuthorizationType: 'AWS_IAM' });
  template.hasOutput('Policy', {});
});

test('the app takes your functions on SQL Server', () => {
  const functions = forSqlServer(ownFunctions()).replace(
    "folder: 'app/migrations'",
    "entry: 'app/migrate.ts'",
  );
  const { synth } = cloneWith(functions + fenced(migrate.replace('functions/', 'app/')));
  synth({ 'relaybox:engine': 'sqlserver' }).hasResourceProperties('AWS::RDS::DBInstance', {
    Engine: 'sqlserver-ex',
  });
});

test("the start guide's project compiles for SQL Server, and its deployment creates the database", () => {
  const [, prop] = /Add `(.+?)` to the props/.exec(sqlServer) ?? [];
  const guide = forSqlServer(blocksIn(readFileSync('docs/start.md', 'utf8'), 'ts').map(fenced).join(''))
    .replace(/const cluster = .*?\}\);\n/s, instance)
    .replace("'Relaybox', {", `$& ${prop}`);
  expect(guide).not.toMatch(/postgres|\$1/i);
  const folder = scratchFolder();
  saveBlocks(folder, withSources(guide + fenced(migrate)));
  const imports = "import { App } from 'aws-cdk-lib'; import { ShopStack } from './lib/shop-stack.ts';";
  writeFileSync(join(folder, 'app.ts'), `${imports} new ShopStack(new App(), 'Relaybox');`);
  compile(folder, ['**/*'], { exactOptionalPropertyTypes: false });
  synthesise(folder, 'app.ts', {}).hasResourceProperties('AWS::Lambda::Function', {
    Environment: { Variables: { RELAYBOX_CREATE_DATABASE: 'true' } },
  });
});
