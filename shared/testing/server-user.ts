import { spawnSync } from 'node:child_process';
import { existsSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { ConfigurationError } from '../core/errors.ts';

/** PostgreSQL refuses to run as root, so it runs as this user instead. */
const serverUser = 'postgres';

/** Stands in for that user until it exists. */
const nobody = { uid: 65_534, gid: 65_534 };

/**
 * Under root, checks that the server's user can enter the folders. The child process's own error would not name the
 * folder.
 * @throws {ConfigurationError} with the first closed folder and how to open it
 */
export function requireEnterable(folders: readonly string[]): void {
  if (process.getuid?.() !== 0) return;
  const user = idsOf(serverUser) ?? nobody;
  for (const folder of folders) {
    const closed = pathTo(folder).find((each) => existsSync(each) && !mayEnter(each, user));
    if (closed === undefined) continue;
    const mode = (statSync(closed).mode & 0o777).toString(8);
    const where = closed === folder ? '' : `, a parent folder of ${folder}`;
    throw new ConfigurationError(
      [
        `When started as root, the server runs as the user "${serverUser}", which cannot access ${closed} (mode ${mode})${where}`,
        `  - Allow access: chmod o+x ${closed}`,
        '  - Alternatively, use a folder that all users can access, or do not run as root.',
      ].join('\n'),
    );
  }
}

/** The folder and all above it, from the top. */
function pathTo(folder: string): readonly string[] {
  const above = dirname(folder);
  return above === folder ? [folder] : [...pathTo(above), folder];
}

/** Asks the system as that user, so access lists count too. */
function mayEnter(folder: string, user: typeof nobody): boolean {
  return spawnSync('/bin/sh', ['-c', 'test -x "$0"', folder], { cwd: '/', ...user }).status === 0;
}

function idsOf(name: string): typeof nobody | undefined {
  const [uid, gid] = ['-u', '-g'].map((flag) => spawnSync('id', [flag, name], { encoding: 'utf8' }));
  if (uid?.status !== 0 || gid?.status !== 0) return undefined;
  return { uid: Number(uid.stdout), gid: Number(gid.stdout) };
}
