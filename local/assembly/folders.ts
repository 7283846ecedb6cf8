import { existsSync, mkdirSync, mkdtempSync, symlinkSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import type { Cleanup } from '../cleanup.ts';

/** A folder and those above it, nearest first. */
export function withAncestors(folder: string): string[] {
  return dirname(folder) === folder ? [folder] : [folder, ...withAncestors(dirname(folder))];
}

/**
 * A folder for copies of code, which finds the same packages as the working directory. An asset often lacks the AWS SDK,
 * or this machine's build of a native package. A monorepo has those in a folder further up.
 */
export function scratchFolder(cleanup: Cleanup): string {
  const root = mkdtempSync(join(tmpdir(), 'relaybox-local-'));
  cleanup.defer(() => rm(root, { recursive: true, force: true }));
  const installed = withAncestors(process.cwd())
    .map((each) => join(each, 'node_modules'))
    .filter(existsSync);
  let folder = root;
  for (const packages of installed.reverse()) {
    folder = join(folder, 'code');
    mkdirSync(folder);
    symlinkSync(packages, join(folder, 'node_modules'), 'junction');
  }
  return folder;
}
