import { Deadline } from '../core/deadline.ts';
import { warnOnce } from '../core/warn.ts';
import { closeConnections } from '../lambda/runtime/connections.ts';

/** npm passes a terminal's Ctrl-C on, so one key press can arrive twice within this time. */
const ECHO_MS = 100;

/** How long a program may take to close its server after the last host has stopped. Docker kills it after 10 s. */
const LINGER_MS = 5_000;

/** One for each host that has not stopped yet. */
const listeners = new Set<unknown>();

/** The signals for which the application was seen to have a listener of its own. */
const handledByApplication = new Set<NodeJS.Signals>();

const SIGNALS = ['SIGTERM', 'SIGINT'] as const;

/** Returns a function to call when the host has stopped. */
export function stopOnSignals(stop: () => void): () => void {
  let echoEnds: Deadline | undefined;
  let received: NodeJS.Signals | undefined;
  function unlisten(): void {
    for (const signal of SIGNALS) process.off(signal, listen);
    listeners.delete(listen);
  }
  function listen(signal: NodeJS.Signals): void {
    echoEnds ??= Deadline.in(ECHO_MS);
    received ??= signal;
    noteApplicationsListeners();
    stop();
    if (signal !== 'SIGINT' || echoEnds.remainingMs() > 0) return;
    unlisten();
    // Our listener suppressed the signal's default action. An application that listens itself decides when to exit.
    if (process.listenerCount(signal) === 0) process.kill(process.pid, signal);
    else void closeConnections();
  }
  if (listeners.size === 0) handledByApplication.clear();
  // A listener that was added earlier with `once` is gone by the time that ours is called.
  noteApplicationsListeners();
  listeners.add(listen);
  for (const signal of SIGNALS) process.on(signal, listen);
  return () => {
    unlisten();
    if (received === undefined || listeners.size > 0 || handledByApplication.has(received)) return;
    setTimeout(warnOfOpenServer, LINGER_MS, received).unref();
  };
}

function noteApplicationsListeners(): void {
  for (const signal of SIGNALS) {
    if (process.listeners(signal).some((each) => !listeners.has(each))) handledByApplication.add(signal);
  }
}

/** Without our listener, the signal would have ended the process. Raising it again would cut off running requests. */
function warnOfOpenServer(signal: NodeJS.Signals): void {
  // A closed server is not listed, even while its last requests run.
  if (!process.getActiveResourcesInfo().includes('TCPServerWrap')) return;
  warnOnce(
    `${signal} has stopped Relaybox's hosts, but a server still listens, so this process goes on without them. Close the server too, as in host.stopped.then(() => server.close()). See docs/guides/run-outside-lambda.md#inside-a-web-server`,
  );
}
