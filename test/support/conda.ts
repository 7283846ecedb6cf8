import { execFileSync } from 'node:child_process';
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** Where `installFromConda` puts a package. */
export function condaFolder(name: string, version: string): string {
  return join(import.meta.dirname, '../../node_modules/.cache', name, version);
}

/** Installs a package from conda-forge with all that it needs, once. Returns their folder. */
export function installFromConda(name: string, version: string): string {
  const prefix = condaFolder(name, version);
  const stamp = join(prefix, 'complete');
  if (existsSync(stamp)) return prefix;
  rmSync(prefix, { recursive: true, force: true });
  const options = ['--yes', '--quiet', '--override-channels', '--channel', 'conda-forge', '--prefix', prefix];
  try {
    execFileSync('micromamba', ['create', ...options, `${name}=${version}`], {
      stdio: ['ignore', 'inherit', 'inherit'],
      timeout: 600_000,
    });
  } catch (cause) {
    throw new Error(`${name} could not be installed. It needs micromamba on the PATH, and conda-forge.`, {
      cause,
    });
  }
  writeFileSync(stamp, '');
  return prefix;
}
