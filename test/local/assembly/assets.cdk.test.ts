import { readFileSync } from 'node:fs';
import {
  App,
  CliCredentialsStackSynthesizer,
  type IStackSynthesizer,
  LegacyStackSynthesizer,
  aws_lambda as lambda,
  NestedStack,
  Stack,
  Stage,
} from 'aws-cdk-lib';
import { describe, expect, test } from 'vitest';
import { readApp } from '../../../local/assembly/read-app.ts';
import { readStacks } from '../../../local/assembly/stacks.ts';
import { projectFolder } from '../../support/project-folder.ts';
import { scratchFolder } from '../../support/scratch.ts';

describe.each<[string, () => IStackSynthesizer]>([
  ['LegacyStackSynthesizer', () => new LegacyStackSynthesizer()],
  ['a bucketPrefix', () => new CliCredentialsStackSynthesizer({ bucketPrefix: 'team/' })],
])('with %s, each function has its own code', (_, synthesizerOf) => {
  test.each<[string, (app: App, synthesizer: IStackSynthesizer) => Stack]>([
    ['a stack', (app, synthesizer) => new Stack(app, 'Shop', { synthesizer })],
    ['a stage', (app, synthesizer) => new Stack(new Stage(app, 'Dev'), 'Shop', { synthesizer })],
    ['a nested stack', (app, synthesizer) => new NestedStack(new Stack(app, 'Shop', { synthesizer }), 'In')],
  ])('in %s', (_, stackIn) => {
    const app = new App({ outdir: scratchFolder() });
    const stack = stackIn(app, synthesizerOf());
    for (const id of ['One', 'Two']) {
      const code = lambda.Code.fromAsset(projectFolder({ 'index.js': `// ${id}` }));
      new lambda.Function(stack, id, { runtime: lambda.Runtime.NODEJS_24_X, handler: 'index.handler', code });
    }

    const site = { sqsUrl: 'http://127.0.0.1:1', shared: false };
    const { functions, skipped } = readApp(readStacks(app.synth().directory), site, scratchFolder());

    const texts = functions.map(({ name, entry }) => [name, readFileSync(entry, 'utf8')]);
    expect(Object.fromEntries(texts)).toEqual({ One: '// One', Two: '// Two' });
    expect(skipped).toEqual([]);
  });
});
