import { unwatchFile, watchFile } from 'node:fs';
import { resolve } from 'node:path';
import { watch } from 'chokidar';
import type { Cleanup } from '../cleanup.ts';

interface FileWatch {
  readonly ignored?: (path: string, isFile: boolean) => boolean;
  /** Gets the full path of a file that was added, changed or removed. */
  readonly onChange: (file: string) => void;
  readonly say: (line: string) => void;
}

const POLL_MS = 250;

/** Watches files and folders until the cleanup. */
export async function watchFiles(
  cleanup: Cleanup,
  paths: string[],
  { ignored, onChange, say }: FileWatch,
): Promise<void> {
  const watcher = watch(paths, {
    ignoreInitial: true,
    ignored: (file, stats) => ignored?.(file, stats?.isFile() ?? false) ?? false,
  });
  cleanup.defer(() => watcher.close());
  watcher
    .on('all', (event, file) => event.endsWith('Dir') || onChange(resolve(file)))
    .on('error', (error) => say(String(error)));
  await new Promise<void>((ready) => watcher.once('ready', ready));
}

/** Returns the function that sets which single files are watched. Polling survives the replacement of their folder. */
export function pollFiles(
  cleanup: Cleanup,
  onChange: FileWatch['onChange'],
): (files: readonly string[]) => void {
  const listeners = new Map<string, () => void>();
  function follow(files: readonly string[]): void {
    const wanted = new Set(files);
    for (const [file, listener] of listeners) {
      if (wanted.delete(file)) continue;
      unwatchFile(file, listener);
      listeners.delete(file);
    }
    for (const file of wanted) {
      const listener = (): void => onChange(file);
      listeners.set(file, listener);
      watchFile(file, { interval: POLL_MS, persistent: false }, listener);
    }
  }
  cleanup.defer(async () => follow([]));
  return follow;
}
