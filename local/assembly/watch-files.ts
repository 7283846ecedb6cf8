/**
 * Two ways to hear of a saved file. Both can also report the saves that came before they began, so a file that a synth
 * has read is never taken for current.
 */
import { type Stats, statSync, unwatchFile, watchFile } from 'node:fs';
import { resolve } from 'node:path';
import { watch } from 'chokidar';
import type { Cleanup } from '../cleanup.ts';

interface FileWatch {
  readonly ignored?: (path: string, isFile: boolean) => boolean;
  /** Gets the full path of a file that was added, changed or removed. */
  readonly onChange: (file: string, isNew: boolean) => void;
  /** Also reports the files that have changed since this time. */
  readonly since?: number;
  readonly say: (line: string) => void;
}

const POLL_MS = 250;

/** Watches files and folders until the cleanup. */
export async function watchFiles(
  cleanup: Cleanup,
  paths: string[],
  { ignored, onChange, since = Number.POSITIVE_INFINITY, say }: FileWatch,
): Promise<void> {
  const watcher = watch(paths, {
    ignored: (file, stats) => ignored?.(file, stats?.isFile() ?? false) ?? false,
  });
  cleanup.defer(() => watcher.close());
  const ready = Promise.withResolvers<void>();
  let isScanning = true;
  watcher
    .on('all', (event, file) => {
      const isOld = isScanning && event === 'add' && changedAt(file) < since;
      if (!isOld && !event.endsWith('Dir')) onChange(resolve(file), event === 'add' && !isScanning);
    })
    .on('error', (error) => say(String(error)))
    .once('ready', () => {
      isScanning = false;
      ready.resolve();
    });
  await ready.promise;
}

/**
 * Returns the function that sets which single files are watched. It reports a new one if that has changed `since`.
 * Polling survives the replacement of their folder.
 */
export function pollFiles(
  cleanup: Cleanup,
  onChange: (file: string) => void,
): (files: readonly string[], since: number) => void {
  const stops = new Map<string, () => void>();
  function watchOnly(files: readonly string[], since: number): void {
    const added = new Set(cleanup.signal.aborted ? [] : files);
    for (const [file, stop] of stops) {
      if (added.delete(file)) continue;
      stop();
      stops.delete(file);
    }
    for (const file of added) {
      stops.set(file, pollFile(file, onChange));
      if (changedAt(file) >= since) onChange(file);
    }
  }
  cleanup.defer(async () => watchOnly([], 0));
  return watchOnly;
}

/** Returns the function that stops the polling. */
function pollFile(file: string, onChange: (file: string) => void): () => void {
  const listener = (now: Stats, before: Stats): void => {
    // Node also calls this once for a file that is missing from the start, with zeros for both.
    if (now.ctimeMs > 0 || before.ctimeMs > 0) onChange(file);
  };
  watchFile(file, { interval: POLL_MS, persistent: false }, listener);
  return () => unwatchFile(file, listener);
}

/** The time of a file's last write or move. A copy can keep an old `mtime`, so this is `ctime`. 0 if there is no file. */
export function changedAt(file: string): number {
  try {
    return statSync(file).ctimeMs;
  } catch {
    return 0;
  }
}
