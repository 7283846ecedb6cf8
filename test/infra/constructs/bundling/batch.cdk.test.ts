import { readdirSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { basename, join } from 'node:path';
import { App, Aspects, CfnResource, Stack, Stage } from 'aws-cdk-lib';
import { Annotations, Match, Template } from 'aws-cdk-lib/assertions';
import * as lambda from 'aws-cdk-lib/aws-lambda';
import { expect, test } from 'vitest';
import { type HandlerBundling, handlerCode } from '../../../../infra/index.ts';
import { type Files, projectFolder } from '../../../support/project-folder.ts';

/** The real esbuild, which notes how many entries each of its runs has. */
const COUNTING_ESBUILD = `const real = require(${JSON.stringify(createRequire(import.meta.url).resolve('esbuild'))});
  exports.runs = [];
  exports.buildSync = (options) => {
    exports.runs.push(options.entryPoints.length);
    return real.buildSync(options);
  };`;

type Spec = readonly [entry: string, bundling?: HandlerBundling];

function project(files: Files) {
  const folder = projectFolder({
    'package.json': '{"type":"module"}',
    'node_modules/esbuild/index.js': COUNTING_ESBUILD,
    'shared.ts': 'export const one = () => 1; export const two = () => 2;',
    ...files,
  });
  const runs: number[] = createRequire(join(folder, 'app.js'))('esbuild').runs;
  let apps = 0;
  const newApp = (context = {}) => new App({ outdir: join(folder, `cdk.out-${apps++}`), context });
  const add = (stack: Stack, [entry, bundling]: Spec, id = entry.replace(/\W/g, '')) =>
    new lambda.Function(stack, id, {
      code: handlerCode(join(folder, entry), bundling),
      handler: 'index.handler',
      runtime: lambda.Runtime.NODEJS_24_X,
    });
  /** Returns each function's asset, which is named after the hash of its files. */
  function synth(specs: readonly Spec[]): string[] {
    const app = newApp();
    const stack = new Stack(app, 'Shop');
    const functions = specs.map((spec, place) => add(stack, spec, `Fn${place}`));
    app.synth();
    return functions.map((fn) => assetOf(app, fn));
  }
  return { runs, newApp, add, synth };
}

function assetOf(app: App, fn: lambda.Function): string {
  const { s3Key } = fn.stack.resolve((fn.node.defaultChild as lambda.CfnFunction).code);
  return join(app.outdir, `asset.${s3Key.replace('.zip', '')}`);
}

const hashOf = (asset: string | undefined) => asset?.split('asset.').at(-1);
const entriesOf = (count: number) => Array.from({ length: count }, (_, n) => `f${n}/index.ts`);
const handlers = (entries: readonly string[]): Files =>
  Object.fromEntries(
    entries.map((entry) => [
      entry,
      `import { one } from '../shared.ts'; export const handler = () => [one(), '${entry}'];`,
    ]),
  );

test('twenty entries take three runs of esbuild, and no run has more than eight', () => {
  const entries = entriesOf(20);
  const { runs, synth } = project(handlers(entries));
  const assets = synth(entries.map((entry) => [entry]));
  expect(runs).toEqual([8, 8, 4]);
  for (const [place, asset] of assets.entries())
    expect(readFileSync(join(asset, 'index.mjs'), 'utf8')).toContain(`"${entries[place]}"`);
});

test("the packages of a workspace share a run, and so do an app's stages", () => {
  const entries = entriesOf(3);
  const packages = { 'f0/package.json': '{}', 'f1/package.json': '{}', 'package-lock.json': '{}' };
  const { runs, newApp, add } = project({ ...handlers(entries), ...packages });
  const app = newApp();
  for (const name of ['Dev', 'Live']) {
    const stack = new Stack(new Stage(app, name), 'Shop');
    for (const entry of name === 'Dev' ? entries.slice(0, 2) : entries) add(stack, [entry]);
  }
  app.synth();
  expect(runs).toEqual([3]);
});

test('a function has the same asset alone and among others, in any order', () => {
  const { synth } = project({
    'package.json': '{"type":"module","sideEffects":["./setup.ts"]}',
    'setup.ts': '/*! A licence */ globalThis.isSetUp = true;',
    'a.ts':
      "import './setup.ts'; import { one } from './shared.ts'; console.log('a'); export const handler = one;",
    'b.ts':
      "import './a.ts'; import { two } from './shared.ts'; export const handler = () => [two(), STAGE];",
    'deep/c.ts':
      "import { handler as a } from '../a.ts'; export const handler = () => import('./old.cjs').then(a);",
    'deep/old.cjs': "module.exports = require('../shared.ts').two;",
    'file.ts': "import path from './note.txt'; export const handler = () => path;",
    'again.ts': "export { handler } from './file.ts';",
    'note.txt': 'A note',
  });
  const [readable, files] = [{ minify: false }, { loader: { '.txt': 'file' } }];
  const specs: Spec[] = [
    ['a.ts'],
    ['b.ts'],
    ['deep/c.ts'],
    ['b.ts', { define: { STAGE: '"live"' } }],
    ['b.ts', readable],
    ['deep/c.ts', readable],
    ['file.ts', files],
    ['again.ts', files],
  ];
  const alone = specs.map((spec) => hashOf(synth([spec])[0]));
  expect(synth(specs).map(hashOf)).toEqual(alone);
  expect(synth(specs.toReversed()).map(hashOf)).toEqual(alone.toReversed());
});

test('a warning goes only to the function whose bundle it is about', () => {
  const { newApp, add } = project({
    'package.json': '{"type":"module","sideEffects":false}',
    'setup.ts': 'globalThis.isSetUp = true;',
    'good.ts': 'export const handler = () => 1;',
    'bad.ts': "import './setup.ts'; export const handler = () => 1;",
  });
  const stack = new Stack(newApp(), 'Shop');
  for (const entry of ['good.ts', 'bad.ts']) add(stack, [entry]);
  const warned = Annotations.fromStack(stack).findWarning('*', Match.stringLikeRegexp('relaybox:'));
  expect(warned.map(({ id }) => id)).toEqual(['/Shop/badts/Resource']);
});

test('a broken entry is named, and no other', () => {
  const entries = entriesOf(3);
  const { synth } = project({ ...handlers(entries), 'f1/index.ts': "import './lost.ts';" });
  expect(() => synth(entries.map((entry) => [entry]))).toThrow(
    /^(?!.*f[02]\/index).*Shop\/Fn1\/.*f1\/index\.ts/s,
  );
});

test('a stack that the command line has not selected is not bundled', () => {
  const { runs, newApp, add } = project({ ...handlers(entriesOf(2)), 'broken.ts': "import './lost.ts';" });
  const app = newApp({ 'aws:cdk:bundling-stacks': ['Shop'] });
  add(new Stack(app, 'Other'), ['broken.ts']);
  const stack = new Stack(app, 'Shop');
  for (const entry of entriesOf(2)) add(stack, [entry]);
  app.synth();
  expect(runs).toEqual([2]);
});

test('a function keeps the options that it was given, if their object changes before the synth', () => {
  const { newApp, add } = project({ 'a.ts': 'export const handler = () => STAGE;' });
  const app = newApp();
  const bundling = { define: { STAGE: '"trial"' } };
  const fn = add(new Stack(app, 'Shop'), ['a.ts', bundling]);
  bundling.define.STAGE = '"live"';
  app.synth();
  expect(readFileSync(join(assetOf(app, fn), 'index.mjs'), 'utf8')).toContain('"trial"');
});

test("an Aspect finds a function's asset, and a function that an Aspect adds gets its code", () => {
  const { newApp, add } = project(handlers(entriesOf(2)));
  const app = newApp({ 'aws:cdk:enable-asset-metadata': true });
  const stack = new Stack(app, 'Shop');
  const fn = add(stack, ['f0/index.ts']);
  let path = '';
  Aspects.of(app).add({
    visit(node) {
      if (node !== fn || !CfnResource.isCfnResource(fn.node.defaultChild)) return;
      path = fn.node.defaultChild.getMetadata('aws:asset:path');
      add(stack, ['f1/index.ts']);
    },
  });
  const functions = Object.values(Template.fromStack(stack).findResources('AWS::Lambda::Function'));
  const assets = functions.map(({ Metadata }) => basename(Metadata['aws:asset:path']));
  expect(assets).toEqual([basename(path), expect.stringMatching(/^asset\./)]);
  expect(readdirSync(app.outdir)).toEqual(expect.arrayContaining(assets));
});
