import { setTimeout as sleep } from 'node:timers/promises';
import { type Instant, instant, since } from '../../core/deadline.ts';
import { errorText } from '../../core/error-text.ts';
import type { Logger } from '../../core/telemetry.ts';
import { NotRenewed } from '../attempt/limits.ts';
import { keyOf } from '../store/keys.ts';
import type { ClaimedInboxMessage, FullInboxStore } from '../store/store.ts';

/** A signal that is aborted once one of the messages' leases is gone. Ask for it just before they start. */
export type LeaseSignal = (messages: readonly ClaimedInboxMessage[]) => AbortSignal;

/**
 * Extends the messages' leases once, to `forMs` from now, and stops renewing them. It does nothing unless they were
 * renewed after `began`. Never rejects.
 *
 * A renewal updates the message's row. A transaction at REPEATABLE READ or above that began earlier can then no longer
 * mark that row, so a handler that outlasts one renewal would never commit.
 */
export type HoldLeases = (
  messages: readonly ClaimedInboxMessage[],
  began: Instant,
  forMs: number,
) => Promise<void>;

/** What a task needs while its lease is being renewed. */
export interface Renewal {
  readonly leaseLost: LeaseSignal;
  readonly holdLeases: HoldLeases | undefined;
}

/**
 * Renews the messages' leases while `work` runs.
 * @param asked when the claim was sent. The leases may have begun then, however late the answer came.
 */
export type KeepLeased = (
  messages: readonly ClaimedInboxMessage[],
  asked: Instant,
  work: (leaseLost: LeaseSignal, hold?: HoldLeases) => Promise<void>,
) => Promise<void>;

/**
 * Handling options for an invocation that can outlast its leases. If no renewal succeeds for half a lease, the
 * invocation shuts down and drains for at most a quarter more. So a handler is cancelled before another worker can
 * claim its message. A lease that is gone all the same, after a freeze or a failover, cancels its handler at once.
 */
export function renewedLeases(
  store: Pick<FullInboxStore, 'renew'>,
  leaseMs: number,
  shutdown: AbortSignal,
  logger: Logger,
) {
  const expiring = new AbortController();
  const stopAtMs = leaseMs / 2;
  const cancelAtMs = leaseMs * 0.75;

  const keepLeased: KeepLeased = async (messages, asked, work) => {
    const leases = new Map(messages.map(({ rowId }) => [rowId, new AbortController()]));
    const done = new AbortController();
    let renewed = asked;
    let timer: NodeJS.Timeout | undefined;
    /** The messages whose leases are still renewed regularly. `hold` removes messages from this list. */
    let renewable = messages;
    /** Extensions run one at a time. Otherwise a slow renewal could shorten a lease that `hold` has just extended. */
    let extending: Promise<unknown> = Promise.resolve();
    let lastAnswer: Instant | undefined;

    function checkAge(): void {
      const ageMs = since(renewed);
      clearTimeout(timer);
      if (ageMs >= stopAtMs) expiring.abort(new NotRenewed());
      // Cancel the handlers here, because the drain time of a shutdown may be longer than what is left of the
      // leases.
      if (ageMs >= cancelAtMs) for (const lease of leases.values()) lease.abort();
      else timer = setTimeout(checkAge, (ageMs < stopAtMs ? stopAtMs : cancelAtMs) - ageMs);
    }

    async function extend(some: readonly ClaimedInboxMessage[], ms: number): Promise<boolean> {
      if (some.length === 0) return true;
      try {
        for (const rowId of (await store.renew(some, ms)) ?? []) leases.get(rowId)?.abort();
        return true;
      } catch (error) {
        logger.warn('A lease renewal failed', { reason: errorText(error) });
        return false;
      } finally {
        lastAnswer = instant();
      }
    }

    async function renewUntilDone(): Promise<void> {
      while (await sleep(leaseMs / 8, true, { signal: done.signal }).catch(() => false)) {
        const began = instant();
        extending = extending.then(() => extend(renewable, leaseMs));
        if (await extending) renewed = began;
      }
    }

    const hold: HoldLeases = async (some, began, forMs) => {
      extending = extending.then(async () => {
        if (lastAnswer === undefined || lastAnswer.monotonic < began.monotonic) return;
        const held = withSameKeys(some, renewable);
        if (await extend(held, Math.max(leaseMs, Math.ceil(forMs))))
          renewable = renewable.filter((message) => !held.includes(message));
      });
      await extending;
    };

    const leaseLost: LeaseSignal = (some) => {
      checkAge();
      return AbortSignal.any(some.map(({ rowId }) => leases.get(rowId)?.signal ?? AbortSignal.abort()));
    };
    checkAge();
    const working = work(leaseLost, hold).finally(() => {
      clearTimeout(timer);
      done.abort();
    });
    await Promise.all([renewUntilDone(), working]);
  };
  return { leaseMs, keepLeased, signal: AbortSignal.any([shutdown, expiring.signal]) };
}

/** A message's renewal also updates the row of its key, so the other messages of that key must be held with it. */
function withSameKeys(
  some: readonly ClaimedInboxMessage[],
  all: readonly ClaimedInboxMessage[],
): ClaimedInboxMessage[] {
  const unitOf = (message: ClaimedInboxMessage): string => keyOf(message) ?? message.rowId;
  const units = new Set(some.map(unitOf));
  return all.filter((message) => units.has(unitOf(message)));
}
