import { Cleanup } from './cleanup.ts';

/** npm forwards a terminal's Ctrl-C, so one key press can arrive twice within this time. */
const ECHO_MS = 500;

/**
 * Runs work until it ends or Ctrl-C interrupts it, and then cleans up. Returns undefined if it was interrupted.
 * A second Ctrl-C exits at once. Functions and database still stop, because their channel to this process closes.
 */
export async function untilStopped<Result>(
  say: (line: string) => void,
  work: (cleanup: Cleanup) => Promise<Result>,
): Promise<Result | undefined> {
  const cleanup = new Cleanup();
  const interrupted = Promise.withResolvers<undefined>();
  let askedAt: number | undefined;
  const stop = (): void => {
    if (askedAt === undefined) say('\nStopping (press Ctrl-C again to force quit) …');
    askedAt ??= performance.now();
    if (performance.now() - askedAt > ECHO_MS) process.exit(130);
    interrupted.resolve(undefined);
  };
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, stop);
  try {
    return await Promise.race([work(cleanup), interrupted.promise]);
  } finally {
    await cleanup.run();
  }
}
