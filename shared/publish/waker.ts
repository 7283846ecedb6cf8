import { Deadline } from '../core/deadline.ts';
import { defaults } from '../core/defaults.ts';
import { errorText } from '../core/error-text.ts';
import { type Logger, silent, type Telemetry } from '../core/telemetry.ts';
import { waitBriefly } from '../core/time-limit.ts';
import { parseObject } from '../message/envelope/json.ts';

/** Sends a wake to a queue, delayed by a whole number of seconds. */
export type SendWake = (body: string, delaySeconds: number) => Promise<void>;

/**
 * Tells a worker that there is work. A wake is only a hint: if it is lost, the next sweep finds the work. So `wake` and
 * `wakeIn` never reject, and they return within 200 ms.
 */
export interface Waker {
  /** Wakes now. `wakeHops` counts the preceding wakes that made no progress. */
  wake(wakeHops?: number): Promise<void>;
  /** Wakes later. For anything more than 15 minutes away, it sends an early wake, which the worker passes on. */
  wakeIn(seconds: number, wakeHops?: number): Promise<void>;
  /** Sends an early wake on. Unlike the others, it waits for the queue and can reject: no later run would repeat it. */
  passOn(dueAt: number): Promise<void>;
}

/** A waker's settings. */
export interface WakerOptions {
  /** Within this time after a wake, all further wakes share one delayed message. @default 200 */
  readonly windowMs?: number;
  /** The longest that the caller waits. The send continues after that. @default 200 */
  readonly timeoutMs?: number;
  readonly logger?: Logger | undefined;
}

/** The longest delay that SQS allows. The wake queue must keep messages for longer than this. */
export const LATEST_SECONDS = 900;
/** The shortest delay that SQS allows. */
const TRAILING_SECONDS = 1;

/** An early wake that arrives within this time may be the very one that is being passed on. */
const ARRIVING_MS = 5_000;

/** What a wake says. */
export interface Wake {
  readonly wakeHops: number;
  /** Set on an early wake: when the work is due, in milliseconds since 1970. */
  readonly dueAt?: number;
}

/** A wake that was sent and has not failed so far. */
interface Sent {
  readonly wakeHops: number;
  readonly window: Deadline;
  /** By the wall clock. */
  readonly arrivesAt: number;
  readonly done: Promise<void>;
}

/** Creates a waker for one queue. Keep it for the life of the process, so that it can throttle. */
export function createWaker(send: SendWake, options: WakerOptions = {}): Waker {
  const {
    windowMs = defaults.wakeWindowMs,
    timeoutMs = defaults.wakeTimeoutMs,
    logger = silent.logger,
  } = options;
  const latest: { leading?: Sent; trailing?: Sent; later?: Sent } = {};
  let early: { readonly dueAt: number; readonly arrivesAt: number } | undefined;

  function warn(error: unknown): void {
    logger.warn('A wake could not be sent. The next sweep will pick up the messages', {
      reason: errorText(error),
    });
  }

  function start(kind: keyof typeof latest, delaySeconds: number, wakeHops: number): Promise<void> {
    const attempt = async () => await send(wakeBody(wakeHops), delaySeconds);
    const done = attempt().catch((error: unknown) => {
      if (latest[kind]?.done === done) delete latest[kind];
      warn(error);
    });
    const arrivesAt = Date.now() + delaySeconds * 1000;
    latest[kind] = { wakeHops, window: Deadline.in(windowMs), arrivesAt, done };
    return waitBriefly(timeoutMs, done);
  }

  function wake(wakeHops = 0): Promise<void> {
    const { leading, trailing } = latest;
    if (!leading || leading.window.remainingMs() <= 0) {
      delete latest.trailing;
      return start('leading', 0, wakeHops);
    }
    // This caller may have committed just after the woken worker looked, so its wake must not be dropped.
    if (!trailing || trailing.wakeHops > wakeHops) return start('trailing', TRAILING_SECONDS, wakeHops);
    return waitBriefly(timeoutMs, trailing.done);
  }

  async function wakeIn(seconds: number, wakeHops = 0): Promise<void> {
    if (!Number.isFinite(seconds)) return;
    if (seconds > LATEST_SECONDS)
      return waitBriefly(timeoutMs, passOn(Date.now() + Math.ceil(seconds * 1000)).catch(warn));
    const delaySeconds = Math.ceil(seconds);
    if (delaySeconds <= 0) return wake(wakeHops);
    const { later } = latest;
    const lateMs =
      later && later.wakeHops <= wakeHops ? later.arrivesAt - Date.now() - delaySeconds * 1000 : -1;
    // Chains at their limit go on while the fault lasts, and every sweep or commit starts another. So they must merge.
    const merges = wakeHops >= defaults.maxWakeHops && later !== undefined && later.arrivesAt > Date.now();
    if (merges && later.arrivesAt <= Date.now() + delaySeconds * 1000) return;
    // An earlier wake that arrives up to a second later is good enough.
    if (lateMs < 0 || lateMs >= 1000) await start('later', delaySeconds, wakeHops);
  }

  /**
   * Every run ends with a wake for the next due time, so early wakes must merge or they would pile up. The odd part of
   * the wait comes first. All wakes for one time then arrive together, and a process sends on only one of them.
   */
  async function passOn(dueAt: number): Promise<void> {
    const now = Date.now();
    if (early && early.dueAt <= dueAt + 1000 && early.arrivesAt > now + ARRIVING_MS) return;
    const seconds = Math.max(0, Math.ceil((dueAt - now) / 1000));
    const delaySeconds = seconds && (seconds % LATEST_SECONDS || LATEST_SECONDS);
    await send(wakeBody(0, seconds > LATEST_SECONDS ? dueAt : undefined), delaySeconds);
    early = { dueAt, arrivesAt: now + delaySeconds * 1000 };
  }

  return { wake, wakeIn, passOn };
}

/** Wakes the handlers of these message types. A type without a wake queue is left to the sweep. */
export async function wakeTypes(
  wakers: Pick<ReadonlyMap<string, Waker>, 'get'>,
  messageTypes: Iterable<string>,
  wakeHops = 0,
): Promise<void> {
  const wanted = new Set([...messageTypes].map((type) => wakers.get(type)));
  await Promise.all([...wanted].map((waker) => waker?.wake(wakeHops)));
}

/** The body of a wake message. */
export function wakeBody(wakeHops: number, dueAt?: number): string {
  return JSON.stringify({ wakeHops, dueAt });
}

/** Reads a wake. `{}` is a valid wake with 0 hops. Returns undefined if the body is not a wake. */
export function readWake(body: string): Wake | undefined {
  const wake = parseObject(body);
  if (!wake) return undefined;
  const { wakeHops, dueAt, ...others } = wake;
  if (Object.keys(others).length > 0) return undefined;
  if (dueAt === undefined) return { wakeHops: isCount(wakeHops) ? wakeHops : 0 };
  // An application's message may have a `dueAt` too, and acknowledging it would delete it.
  return wakeHops === 0 && isCount(dueAt) ? { wakeHops, dueAt } : undefined;
}

function isCount(value: unknown): value is number {
  return typeof value === 'number' && Number.isSafeInteger(value) && value > 0;
}

/** The `wake()` of an outbox or inbox. `send` may be the application's own, so this waits only briefly, and never rejects. */
export async function tryToWake(
  whom: string,
  send: () => Promise<void>,
  telemetry: Telemetry,
): Promise<void> {
  const sent = (async () => await send())().catch((error: unknown) => {
    telemetry.logger.warn(`Could not wake ${whom}. The next sweep will pick up the messages`, {
      reason: errorText(error),
    });
  });
  await waitBriefly(defaults.wakeTimeoutMs, sent);
}
