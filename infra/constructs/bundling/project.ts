import { existsSync, realpathSync } from 'node:fs';
import { dirname, join } from 'node:path';

const LOCK_FILES = ['package-lock.json', 'pnpm-lock.yaml', 'yarn.lock', 'bun.lock'];

/**
 * The folder in which esbuild runs for an entry, and from which it reports every path. Only entries that agree on it can
 * share a build, so it is the root of their workspace, or else of their package.
 */
export function projectOf(entry: string): string {
  // A folder can be deleted while `relaybox local` runs, and esbuild explains that best.
  const own = existsSync(dirname(entry)) ? realpathSync(dirname(entry)) : dirname(entry);
  return nearestWith(LOCK_FILES, own) ?? nearestWith(['package.json'], own) ?? own;
}

function nearestWith(files: readonly string[], folder: string): string | undefined {
  if (files.some((file) => existsSync(join(folder, file)))) return folder;
  const parent = dirname(folder);
  return parent === folder ? undefined : nearestWith(files, parent);
}
