/** Finds a user, a folder and programs with which PostgreSQL can run. It changes nothing outside that new folder. */
import { spawnSync } from 'node:child_process';
import { chmodSync, cpSync, lchownSync, readdirSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { errorText } from '../core/error-text.ts';
import { ConfigurationError } from '../core/errors.ts';
import { type KeptFolder, keptFolder } from './kept-folder.ts';

interface User {
  readonly uid: number;
  readonly gid: number;
}

export interface ServerHome {
  readonly folder: KeptFolder;
  /** The folder with the server's `bin`, `lib` and `share`. */
  readonly installation: string;
  /** PostgreSQL refuses to run as root, so under root it runs as this user. */
  readonly user?: User;
}

/** The file in a new home that has the superuser's password. */
export const PASSWORD_FILE = 'password';

const NOBODY: User = { uid: 65_534, gid: 65_534 };

/** @throws {ConfigurationError} if root cannot run the server as another user */
export function serverHome(installation: string, password: string): ServerHome {
  if (process.getuid?.() !== 0) return { folder: newFolder(tmpdir(), password), installation };
  const user = userNamed('postgres') ?? userNamed('nobody') ?? NOBODY;
  const runsInPlace = succeedsAs(user, join(installation, 'bin/initdb'), ['--version']);
  const failures: string[] = [];
  // Root's temporary folder can be private, and any can forbid programs.
  for (const parent of new Set([tmpdir(), '/tmp', '/var/tmp'])) {
    let folder: KeptFolder | undefined;
    try {
      requireAccess(user, parent);
      folder = newFolder(parent, password);
      const usable = runsInPlace ? installation : join(folder.path, 'programs');
      if (!runsInPlace) cpSync(installation, usable, { recursive: true, verbatimSymlinks: true });
      handOver(folder.path, user);
      requireAccess(user, join(usable, 'bin/initdb'));
      return { folder, installation: usable, user };
    } catch (error) {
      folder?.remove();
      failures.push(errorText(error));
    }
  }
  throw new ConfigurationError(
    `PostgreSQL refuses to run as root, and the user ${user.uid} has no folder to run it in: ${failures.join('; ')}. Set TMPDIR to a folder where every user can run programs, or pass the URL of a database server.`,
  );
}

function newFolder(parent: string, password: string): KeptFolder {
  const folder = keptFolder(parent);
  writeFileSync(join(folder.path, PASSWORD_FILE), password);
  return folder;
}

/** The folder itself is last, so that the user can change nothing while root works in it. */
function handOver(folder: string, user: User): void {
  const give = (path: string): void => lchownSync(path, user.uid, user.gid);
  for (const entry of readdirSync(folder, { recursive: true, withFileTypes: true })) {
    const path = join(entry.parentPath, entry.name);
    if (!entry.isSymbolicLink()) chmodSync(path, 0o700);
    give(path);
  }
  give(folder);
}

/** Asks the system as that user, so access lists and mount options count too. */
function requireAccess(user: User, path: string): void {
  if (!succeedsAs(user, '/bin/sh', ['-c', 'test -x "$0"', path])) throw new Error(`it may not use ${path}`);
}

function succeedsAs(user: User, program: string, args: readonly string[]): boolean {
  const { status, error } = spawnSync(program, args, { ...spawnIds(user), cwd: '/' });
  // EINVAL is the answer in a user namespace that maps only root.
  if (['EPERM', 'EINVAL'].includes(Object(error).code)) {
    throw new ConfigurationError(
      'PostgreSQL refuses to run as root, and this process may not change its user. Run as another user, or pass the URL of a database server.',
      { cause: error },
    );
  }
  return status === 0;
}

/** `spawn` takes signed ids. On macOS, those of `nobody` are -2, which `id` prints as 4294967294. */
export function spawnIds(user: User | undefined): User | undefined {
  return user && { uid: user.uid | 0, gid: user.gid | 0 };
}

function userNamed(name: string): User | undefined {
  const [uid, gid] = ['-u', '-g'].map((flag) => spawnSync('id', [flag, name], { encoding: 'utf8' }));
  if (uid?.status !== 0 || gid?.status !== 0) return undefined;
  return { uid: Number(uid.stdout), gid: Number(gid.stdout) };
}
