import { type Instant, instant, since } from '../core/deadline.ts';
import { defaults } from '../core/defaults.ts';
import { waitBriefly } from '../core/time-limit.ts';
import { IDLE_SOCKET_MS } from './sockets.ts';

/** The long wait. Code without Lambda's context cannot cut it short, so it is half of Lambda's default timeout. */
const COLD_MS = 1_500;
/** After a long wait without an answer, the endpoint gets only brief waits for this long. */
const GAVE_UP_MS = 60_000;

/** The long waits that are under way in this process. */
const coldWaits = new Set<Promise<void>>();

/** What the queues behind one SQS endpoint share. */
export interface Endpoint {
  /** When a long wait for one of them last ended without an answer. */
  gaveUpAt?: Instant;
}

/**
 * Waits for one queue's wakes to be sent, because Lambda freezes a send that has not finished.
 *
 * The wait is normally brief, so that a failing queue does not delay the caller's response. But a small function needs
 * longer than that to open a connection. So the wait is long for the first wake, and after the idle socket has expired.
 *
 * If a long wait ends without an answer, the queue gets only brief waits until it answers. The other queues of its
 * endpoint get brief waits for a minute, because two long waits in a row would use up Lambda's default timeout.
 */
export class WakeWaiter {
  /** When the last answered wake was sent, or `failing` if a wake has failed or gone unanswered since then. */
  #queue: 'failing' | Instant | undefined;
  readonly #endpoint: Endpoint;

  constructor(endpoint: Endpoint = {}) {
    this.#endpoint = endpoint;
  }

  /** Records whether the queue answered a send. Rejects if the send does. */
  async watch(sent: Promise<void>): Promise<void> {
    // Count the socket's idle time from the send. After a freeze, we may read an answer whose connection is long gone.
    const sentAt = instant();
    try {
      await sent;
      this.#queue = sentAt;
    } catch (error) {
      this.#queue = 'failing';
      throw error;
    }
  }

  /** Waits for work that sends a wake and never rejects. */
  async wait(work: Promise<void>): Promise<void> {
    const before = this.#queue;
    const cold =
      before !== 'failing' && isOlder(before, IDLE_SOCKET_MS) && isOlder(this.#endpoint.gaveUpAt, GAVE_UP_MS);
    let finished = false;
    const waiting = waitBriefly(
      cold ? COLD_MS : defaults.wakeTimeoutMs,
      work.then(() => {
        finished = true;
      }),
    );
    if (cold) coldWaits.add(waiting);
    await waiting;
    coldWaits.delete(waiting);
    if (finished || this.#queue !== before) return;
    this.#queue = 'failing';
    if (cold) this.#endpoint.gaveUpAt = instant();
  }
}

function isOlder(at: Instant | undefined, ms: number): boolean {
  return at === undefined || since(at) > ms;
}

/**
 * Waits briefly for a `wake` function, which the application may have supplied. That function may call one of our
 * wakers, so this keeps waiting while a `WakeWaiter` is in a long wait.
 */
export async function waitForWake(sent: Promise<void>): Promise<void> {
  await waitBriefly(defaults.wakeTimeoutMs, sent);
  if (coldWaits.size === 0) return;
  const wakers = Promise.all(coldWaits).then(() => undefined);
  await waitBriefly(COLD_MS, Promise.race([sent, wakers]));
}
