import { setTimeout as sleep } from 'node:timers/promises';
import { Deadline } from '../../../core/deadline.ts';
import { errorText } from '../../../core/error-text.ts';
import type { Logger } from '../../../core/telemetry.ts';
import { warnOnce } from '../../../core/warn.ts';
import type { OnWake } from '../../../publish/host-waker.ts';
import type { ConnectionSettings } from '../../common/connection-settings.ts';
import { borrow, type Connection } from '../driver/connection.ts';
import { connect, type PostgresDatabase } from '../driver/connections.ts';
import { run } from '../driver/query.ts';
import { CHANNEL } from './notify.ts';

const LISTEN = { text: `LISTEN ${CHANNEL}` };
/** A listener only reads, so it would never notice a server that has gone silent. It repeats `LISTEN` as a ping. */
const PING_EVERY_MS = 10_000;
const ANSWER_MS = 5_000;
/** The least time from one attempt to connect to the next. */
const RECONNECT_MS = 2_000;

const POOLED =
  'RELAYBOX_NOTIFY is set, but this host connects through a pooler or a proxy, where it cannot listen. It polls instead. To have it woken, connect it directly to the database.';

/** One for each database, however many workers and schemas this process serves. */
const listeners = new Map<string, Listener>();

/** Calls `onWake` for each wake in a database. Returns the function that ends this. */
export function listen(settings: ConnectionSettings, onWake: OnWake, logger: Logger): () => Promise<void> {
  const key = JSON.stringify(settings);
  const listener = listeners.get(key) ?? new Listener(settings, logger);
  listeners.set(key, listener);
  listener.workers.add(onWake);
  return async () => {
    listener.workers.delete(onWake);
    if (listener.workers.size > 0) return;
    listeners.delete(key);
    await listener.stop();
  };
}

/** Keeps one connection listening. */
class Listener {
  readonly workers = new Set<OnWake>();
  readonly #database: PostgresDatabase;
  readonly #logger: Logger;
  readonly #stopping = new AbortController();
  readonly #ended: Promise<void>;
  #failing = false;

  constructor(settings: ConnectionSettings, logger: Logger) {
    this.#database = connect(settings, { max: 1, applicationName: 'relaybox listener' });
    this.#logger = logger;
    this.#ended = this.#loop();
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await Promise.all([this.#database.end(), this.#ended]);
  }

  async #loop(): Promise<void> {
    const { signal } = this.#stopping;
    while (!signal.aborted) {
      const nextAttempt = Deadline.in(RECONNECT_MS);
      let connection: Connection | undefined;
      try {
        connection = await borrow(this.#database);
        // A pooler would lend the listening session to others, and RDS Proxy would pin it.
        if (!connection.direct) return warnOnce(POOLED);
        await this.#listenOn(connection);
      } catch (error) {
        if (!signal.aborted) this.#noteFailure(error);
      } finally {
        connection?.release(true);
      }
      await elapses(Math.max(0, nextAttempt.remainingMs()), signal);
    }
  }

  /** Returns at the stop, or when the connection closes. Rejects if the server refuses or is silent. */
  async #listenOn(connection: Connection): Promise<void> {
    const closed = new AbortController();
    connection.client.on('end', () => closed.abort());
    connection.client.on('notification', ({ payload = '' }) => this.#wake(payload));
    await run(connection, ANSWER_MS, LISTEN);
    if (this.#failing) this.#logger.info('The host listens for wakes again');
    this.#failing = false;
    this.#wake(undefined);
    const over = AbortSignal.any([closed.signal, this.#stopping.signal]);
    while (await elapses(PING_EVERY_MS, over)) await run(connection, ANSWER_MS, LISTEN);
  }

  #wake(address: string | undefined): void {
    for (const onWake of this.workers) onWake(address);
  }

  #noteFailure(error: unknown): void {
    if (!this.#failing)
      this.#logger.warn('The host cannot listen for wakes. It polls, and keeps trying', {
        reason: errorText(error),
      });
    this.#failing = true;
  }
}

/** Resolves to false if the signal comes first. */
function elapses(ms: number, signal: AbortSignal): Promise<boolean> {
  return sleep(ms, true, { signal }).catch(() => false);
}
