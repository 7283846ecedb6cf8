import { createRequire } from 'node:module';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { scratchFolder } from '../../../local/assembly/folders.ts';
import { Cleanup } from '../../../local/cleanup.ts';
import { projectFolder } from '../../support/project-folder.ts';

test("a copy of an asset finds a monorepo's hoisted packages, and prefers the nearest", () => {
  const root = projectFolder({
    'node_modules/hoisted/index.json': '"root"',
    'node_modules/both/index.json': '"root"',
    'infra/node_modules/both/index.json': '"infra"',
  });
  using _cwd = vi.spyOn(process, 'cwd').mockReturnValue(join(root, 'infra'));
  const cleanup = new Cleanup();
  onTestFinished(() => cleanup.run());
  const load = createRequire(join(scratchFolder(cleanup), 'asset/index.js'));
  expect([load('hoisted'), load('both')]).toEqual(['root', 'infra']);
});
