import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { providePackages } from './packages.ts';
import type { Release } from './releases.ts';

/** A release's checkout, with `node_modules` and its own `dist`. Treat it as read-only: it may be shared. */
export interface BuiltRelease extends Release {
  readonly folder: string;
}

/** Gets a built release, and answers the files to keep of it: their names and their text. */
export type Recorder = (release: BuiltRelease) => Promise<Readonly<Record<string, string>>>;

const run = promisify(execFile);
const repository = join(import.meta.dirname, '../..');

/**
 * Builds a release from git, in a new folder under `scratch`. It needs the repository's history and a package registry.
 * If RELAYBOX_RELEASE_BUILDS names a folder with a ready build under the version's name, that build is used instead.
 */
export async function buildRelease(release: Release, scratch: string): Promise<BuiltRelease> {
  const builds = process.env['RELAYBOX_RELEASE_BUILDS'];
  const ready = builds && resolve(builds, release.version);
  if (ready && existsSync(join(ready, 'dist'))) return { ...release, folder: ready };

  const folder = join(scratch, release.version);
  const archive = `${folder}.tar`;
  await mkdir(folder, { recursive: true });
  // Git for Windows would write CRLF, with which the releases up to 0.7.0 cannot migrate.
  const command = ['-c', 'core.autocrlf=false', 'archive', '--output', archive, release.commit];
  await run('git', command, { cwd: repository }).catch((cause) => {
    throw new Error(
      `The commit of release ${release.version} (${release.commit}) is not in this clone. Run "git fetch --unshallow".`,
      { cause },
    );
  });
  await run('tar', ['-xf', archive], { cwd: folder });
  await providePackages(folder, repository);
  await run('npm', ['run', 'build'], { cwd: folder });
  return { ...release, folder };
}
