/** Ctrl-C during a change. The command first learns how far it got, says so, and then ends by the signal. */
import { remark } from './output.ts';

/** How long Ctrl-C waits for the answer to a request that is under way. */
const STOP_MS = 10_000;

const interruption = new AbortController();

export const interrupted: AbortSignal = interruption.signal;

/** Asks the work to stop, and ends the process with `unanswered` if it does not do so in time. */
export function stopSoon(unanswered: () => string): void {
  // npm passes the terminal's signal on, so a second one does not mean that the operator insists.
  if (interrupted.aborted) return;
  interruption.abort();
  remark('Stopping after the request that is under way…');
  setTimeout(() => endByInterrupt(unanswered()), STOP_MS).unref();
}

/** A shell goes on with its script unless the signal itself has ended the command. */
export function endByInterrupt(text: string): never {
  remark(text);
  process.removeAllListeners('SIGINT');
  process.kill(process.pid, 'SIGINT');
  // The first process of a container ignores that signal.
  process.exit(130);
}
