import { type ChildProcess, spawn } from 'node:child_process';
import { chmodSync, mkdtempSync, rmSync } from 'node:fs';
import { resolve } from 'node:path';

/**
 * The keeper is a shell that outlives this process. Each line of its input names the process group that works in the
 * folder, or is empty. The system closes that input when this process ends, even by SIGKILL.
 */
const KEEPER = `
trap '' HUP INT TERM
while read line; do group=$line; done
[ -z "$group" ] || kill -s QUIT -- "-$group"
for attempt in 1 2 3 4 5; do sleep 1; rm -rf "$1" && break; done`;

/** A private temporary folder that is removed when this process ends, together with the program that works in it. */
export interface KeptFolder {
  readonly path: string;
  /** Names the program to end before the removal. It must lead its own process group. */
  usedBy(program: ChildProcess): void;
  remove(): void;
}

export function keptFolder(parent: string): KeptFolder {
  const path = mkdtempSync(resolve(parent, 'relaybox-pg-'));
  const keeper = spawn('/bin/sh', ['-c', KEEPER, 'relaybox-keeper', path], {
    detached: true,
    stdio: ['pipe', 'ignore', 'ignore'],
  });
  // Windows has no such shell. It ends a process's children with it, and leaves the folder.
  for (const emitter of [keeper, keeper.stdin]) emitter.on('error', () => undefined);
  keeper.unref();
  // The umask may have taken a right from the owner.
  chmodSync(path, 0o700);
  return {
    path,
    usedBy(program) {
      keeper.stdin.write(`${program.pid ?? ''}\n`);
      // The system may give that id to another process.
      program.once('exit', () => keeper.stdin.write('\n'));
    },
    remove() {
      rmSync(path, { recursive: true, force: true, maxRetries: 5 });
      if (keeper.pid !== undefined) keeper.kill('SIGKILL');
    },
  };
}
