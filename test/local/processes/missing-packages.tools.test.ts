import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { type FunctionProperties, functionSpec } from '../../../local/assembly/functions.ts';
import { FunctionProcess, type FunctionSpec } from '../../../local/processes/function-process.ts';
import { projectFolder } from '../../support/project-folder.ts';
import { until } from '../../support/until.ts';

/** Runs a function that loads these modules, and returns its warnings. */
async function warningsOf(modules: string[], more: Partial<FunctionProperties> = {}): Promise<string[]> {
  const project = projectFolder({
    'asset/src/api.cjs': "exports.handler = (names) => { names.forEach(require); console.warn('done'); };",
    'asset/own.cjs': '',
    'asset/node_modules/packed/index.js': '',
    'asset/node_modules/@img/sharp-linux-arm64/index.js': '',
    'asset/node_modules/hash-darwin-arm64/index.js': '',
    'node_modules/@img/sharp-darwin-arm64/index.js': '',
    'node_modules/@aws-sdk/client-s3/index.js': '',
    'node_modules/left-out/index.js': "require('indirect')",
    'node_modules/indirect/index.js': '',
    'settings.json': '{}',
  });
  symlinkSync(join(project, 'node_modules/indirect'), join(project, 'asset/node_modules/linked'), 'junction');
  const properties = {
    Runtime: 'nodejs24.x',
    Handler: 'src/api.handler',
    Code: { S3Key: 'a' },
    Timeout: 900,
    ...more,
  };
  const stack = { name: 'Shop', notes: [], assets: new Map([['a', join(project, 'asset')]]) };
  const spec = functionSpec({ type: '', name: 'Api', properties, metadata: {}, stack }, project);
  const lines: string[] = [];
  const running = new FunctionProcess(spec as FunctionSpec, 'one', (line) => lines.push(line));
  onTestFinished(() => running.stop());
  await running.invoke(modules);
  await until(() => lines.includes('done'), Boolean);
  return lines.slice(0, -1);
}

test('a function is warned once of each module that only the laptop has', async () => {
  const modules = [
    'left-out',
    'left-out/index.js',
    '../../settings.json',
    '@img/sharp-darwin-arm64',
    'hash-darwin-arm64',
  ];
  expect(await warningsOf(modules)).toEqual([
    expect.stringContaining('left-out from outside'),
    expect.stringContaining('settings.json from outside'),
    expect.stringMatching(/sharp-darwin-arm64.*linux-x64/),
    expect.stringMatching(/hash-darwin-arm64.*linux-x64/),
  ]);
});

test("what the asset or the runtime has causes no warning, and neither does the laptop's build of it", async () => {
  const modules = ['fs', '../own.cjs', 'packed', 'linked', '@aws-sdk/client-s3', '@img/sharp-darwin-arm64'];
  expect(await warningsOf(modules, { Architectures: ['arm64'] })).toEqual([]);
});

test('a function with a layer gets no warning', async () => {
  expect(await warningsOf(['left-out'], { Layers: ['layer'] })).toEqual([]);
});
