import { setMaxListeners } from 'node:events';
import { defaults } from '../core/defaults.ts';
import { between, flag, text, whole } from '../core/input.ts';
import { closeIdleConnections } from '../lambda/runtime/connections.ts';
import { type Health, healthOf, serveHealth } from './health.ts';
import { stopOnSignals } from './signals.ts';
import { Worker, type WorkerSpec } from './worker.ts';

/** The options that all hosts share. */
export interface HostOptions {
  /** How often to look for due messages. Fractions are allowed. @default 2 */
  readonly pollSeconds?: number;
  /**
   * The limit for each call of a handler, from its start. For the other hosts and for a wrapped handler, it limits a
   * whole invocation, as a Lambda timeout does. It may be from 5 seconds to 12 hours. A call's `signal` is aborted 2.5
   * seconds before the limit.
   *
   * Above 110, a message's lease is renewed every 15 s. A handler at REPEATABLE READ or above that outlasts a renewal
   * then runs a second time, without using an attempt, and both calls must fit this limit. To prevent that, set
   * `RELAYBOX_MESSAGE_LEASE_SECONDS` at least 10 above this value.
   * @default 60
   */
  readonly timeoutSeconds?: number;
  /**
   * How long running handlers may go on after a stop. They are then cancelled and their messages released, and 0 does
   * that at once. The other hosts only finish their current step, because a call to the broker that is cut off may be sent
   * twice. From 0 to 43200. @default 30
   */
  readonly drainSeconds?: number;
  /**
   * Serves `/health` and `/live`. Hosts in one process can share a port, and 0 picks a free one. Hosts of two copies of
   * Relaybox cannot share one. A busy handler reports twice a minute, so a failure can take about 45 seconds to show,
   * and a recovery 30. A database that stops answering shows only once the running messages have timed out.
   *
   * A worker counts as healthy until its first report. A failing one logs the cause, and tries again at least every 30 s.
   * @default no server
   */
  readonly healthPort?: number;
  /** Use `0.0.0.0` if probes come from outside the container. @default '127.0.0.1' */
  readonly healthAddress?: string;
  /** Stops on SIGTERM and SIGINT. A second Ctrl-C ends the process without waiting. @default true */
  readonly stopOnSignals?: boolean;
}

/** The rules for `HostOptions`. */
export const hostRules = {
  pollSeconds: between(0.01, 900),
  timeoutSeconds: between(5, 43_200),
  drainSeconds: between(0, 43_200),
  healthPort: whole(0, 65_535),
  healthAddress: text(),
  stopOnSignals: flag,
};

/** A running relay, ingest, maintenance loop or set of handlers. */
export interface Host {
  /** The port that the health server listens on, if there is one. */
  readonly healthPort: number | undefined;
  /** Resolves once the host has drained and closed its connections. Never rejects. */
  readonly stopped: Promise<void>;
  health(): Health;
  /** Starts no new work, gives running work up to `drainSeconds`, and releases the rest. Returns `stopped`. */
  stop(): Promise<void>;
}

/** Runs each worker in a loop of its own until the host is stopped. */
export async function startHost(specs: readonly WorkerSpec[], options: HostOptions): Promise<Host> {
  const {
    pollSeconds = defaults.pollSeconds,
    timeoutSeconds = 60,
    drainSeconds = defaults.drainSeconds,
    healthPort,
    healthAddress = '127.0.0.1',
  } = options;
  const workers: Worker[] = [];
  const server = healthPort === undefined ? undefined : await serveHealth(workers, healthPort, healthAddress);
  const stopping = new AbortController();
  setMaxListeners(0, stopping.signal);
  const timing = { pollSeconds, timeoutSeconds, drainSeconds };
  workers.push(...specs.map((spec) => new Worker(spec, timing, stopping.signal)));
  const unlisten = options.stopOnSignals === false ? undefined : stopOnSignals(stop);

  const stopped = Promise.all(workers.map(({ ended }) => ended)).then(async () => {
    await closeIdleConnections();
    server?.close();
    unlisten?.();
  });

  function stop(): Promise<void> {
    stopping.abort(new Error('The host is stopping'));
    return stopped;
  }

  return { healthPort: server?.port, stopped, health: () => healthOf(workers), stop };
}
