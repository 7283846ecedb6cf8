import { type Instant, instant, since } from '../core/deadline.ts';
import { defaults } from '../core/defaults.ts';
import { waitBriefly } from '../core/time-limit.ts';
import { IDLE_SOCKET_MS } from './sockets.ts';

/** The long wait. Code without Lambda's context cannot cut it short, so it is half of Lambda's default timeout. */
const COLD_MS = 1_500;
/** After a long wait without an answer, the endpoint gets no other for this long. */
const GAVE_UP_MS = 60_000;

/** The long waits that are under way in this process. */
const coldWaits = new Set<Promise<void>>();

/** What the queues behind one SQS endpoint share. */
export interface Endpoint {
  /** When a long wait for one of them last ended without an answer. */
  gaveUpAt?: Instant;
}

/**
 * Decides how long a caller waits for a wake. Lambda freezes a send that has not finished, and a small function needs
 * longer to open a connection than a response should wait for a sick queue. So the wait is long for a queue's first wake,
 * and again once its idle socket has expired. A sick queue gets one long wait, and only brief ones after.
 * For a minute, so do the other queues of its endpoint: two long waits in a row would use up Lambda's default timeout.
 */
export class WakeWaiter {
  /** A queue is `sick` from a failed or unanswered wake until its next answer. The instant is when that wake was sent. */
  #queue: 'sick' | Instant | undefined;
  readonly #endpoint: Endpoint;

  constructor(endpoint: Endpoint = {}) {
    this.#endpoint = endpoint;
  }

  /** Follows a send, and passes its result on. */
  async watch(sent: Promise<void>): Promise<void> {
    // An answer may only be read after a freeze, when its connection is gone.
    const sentAt = instant();
    try {
      await sent;
      this.#queue = sentAt;
    } catch (error) {
      this.#queue = 'sick';
      throw error;
    }
  }

  /** Waits for work that sends a wake and never rejects. */
  async wait(work: Promise<void>): Promise<void> {
    const before = this.#queue;
    const cold =
      before !== 'sick' && isOlder(before, IDLE_SOCKET_MS) && isOlder(this.#endpoint.gaveUpAt, GAVE_UP_MS);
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
    this.#queue = 'sick';
    if (cold) this.#endpoint.gaveUpAt = instant();
  }
}

function isOlder(at: Instant | undefined, ms: number): boolean {
  return at === undefined || since(at) > ms;
}

/** Waits briefly for a wake that may be the application's own. If a waker is behind it, it waits as long as that does. */
export async function waitForWake(sent: Promise<void>): Promise<void> {
  await waitBriefly(defaults.wakeTimeoutMs, sent);
  if (coldWaits.size === 0) return;
  const wakers = Promise.all(coldWaits).then(() => undefined);
  await waitBriefly(COLD_MS, Promise.race([sent, wakers]));
}
