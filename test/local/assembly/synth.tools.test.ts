import { chmodSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { Synth } from '../../../local/assembly/synth.ts';
import { projectFolder } from '../../support/project-folder.ts';

test("the synth uses the CDK's command line at the root of a workspace", async () => {
  const root = projectFolder({
    '.git/HEAD': '',
    'node_modules/aws-cdk/package.json': '{}',
    'node_modules/.bin/cdk': '#!/bin/sh\necho "$@" > called',
    'infra/cdk.json': '{"app":"exit 1"}',
  });
  chmodSync(join(root, 'node_modules/.bin/cdk'), 0o755);
  const home = process.cwd();
  process.chdir(join(root, 'infra'));
  try {
    await new Synth({ app: 'cdk.out', say: vi.fn() }, new AbortController().signal).run();
  } finally {
    process.chdir(home);
  }
  expect(readFileSync(join(root, 'infra/called'), 'utf8')).toBe('synth --quiet --output cdk.out\n');
});

test.each([
  [undefined, 'false'],
  ['true', 'true'],
])(
  "with CDK_VALIDATION=%s in the shell, the synth's check for CloudFormation is %s",
  async (given, passed) => {
    vi.stubEnv('CDK_VALIDATION', given);
    onTestFinished(() => void vi.unstubAllEnvs());
    const file = join(projectFolder({}), 'seen');
    const synth = `echo $CDK_VALIDATION > "${file}"`;
    await new Synth({ app: 'cdk.out', synth, say: vi.fn() }, new AbortController().signal).run();
    expect(readFileSync(file, 'utf8')).toBe(`${passed}\n`);
  },
);
