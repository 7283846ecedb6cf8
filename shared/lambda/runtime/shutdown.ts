/** The work in progress, to be aborted on SIGTERM. */
const running = new Set<AbortController>();

/** Long enough for the answer to leave the process. */
const GRACE_MS = 50;

/**
 * Runs work with a signal that aborts on SIGTERM, so the work can release what it has not started. At other times
 * SIGTERM behaves as usual, and the application's own listeners are left alone. A host's signal replaces all this.
 */
export async function untilShutdown<Result>(
  hostSignal: AbortSignal | undefined,
  work: (signal: AbortSignal) => Promise<Result>,
): Promise<Result> {
  if (hostSignal) return await work(hostSignal);
  const controller = new AbortController();
  if (running.size === 0) process.on('SIGTERM', abortAll);
  running.add(controller);
  try {
    return await work(controller.signal);
  } finally {
    running.delete(controller);
    if (running.size === 0) {
      process.removeListener('SIGTERM', abortAll);
      // Our listener suppressed the signal's default action, so raise it again.
      if (controller.signal.aborted && process.listenerCount('SIGTERM') === 0) endSoon();
    }
  }
}

function abortAll(): void {
  for (const controller of running) controller.abort(new Error('the process is being shut down'));
}

function endSoon(): void {
  setTimeout(() => process.kill(process.pid, 'SIGTERM'), GRACE_MS).unref();
}
