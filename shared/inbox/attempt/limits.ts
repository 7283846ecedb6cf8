/** What limits an attempt: its time, its lease, its type's rate, and a shutdown. */
import { Halt } from '../../core/halt.ts';
import { limitsOf, type TransactionLimits } from '../../transaction/transaction.ts';
import type { AttemptFailure } from './causes.ts';

export interface AttemptLimits {
  /** After this long, the attempt can no longer take effect. */
  readonly limitMs: number;
  /** A new invocation would give it no more time. Running out is then `timed out` instead of `cut short`. */
  readonly fullTime: boolean;
  /** The handler's `shareOfThread`. */
  readonly shareMs: number;
  /** The longest wait for a lock. Reaching it is no error, and ends the attempt as `key locked`. @default its whole time */
  readonly lockMs?: number | undefined;
  /** The lease, if it is being renewed. A frozen process must not keep its locks for longer. */
  readonly renewedLeaseMs?: number | undefined;
  /** Aborted if a renewed lease is gone. The work is then cut at once. */
  readonly leaseLost?: AbortSignal | undefined;
  /** Asked once the transaction is open. If it resolves to false, the attempt ends as `not started`. */
  readonly mayStart?: (() => Promise<boolean>) | undefined;
  /** Signals shutdown. Running work then has `drainMs` to finish. */
  readonly signal: AbortSignal;
  readonly drainMs: number;
}

/** The reason for a shutdown of one invocation, whose process goes on. */
export class NotRenewed extends Error {
  override readonly message = 'The lease could not be renewed';
}

export const LEASE_LOST = 'The lease was lost';

/** The server's limits for an attempt with this much time. */
export function transactionLimits(limitMs: number, renewedLeaseMs: number | undefined): TransactionLimits {
  const limits = limitsOf(limitMs);
  return renewedLeaseMs ? { ...limits, idleMs: renewedLeaseMs, keepAlive: true } : limits;
}

/** How long the work may go on once `signal` is aborted. */
export function drainTime({ signal, drainMs, renewedLeaseMs = Infinity }: AttemptLimits): number {
  if (signal.reason instanceof Halt) return 0;
  return signal.reason instanceof NotRenewed ? Math.min(drainMs, renewedLeaseMs / 4) : drainMs;
}

/** What stops the work before its time is up, if anything does. */
export function interruption({ signal, leaseLost }: AttemptLimits): AttemptFailure | undefined {
  if (!signal.aborted) return leaseLost?.aborted ? { cause: 'cut short', reason: LEASE_LOST } : undefined;
  if (signal.reason instanceof NotRenewed || signal.reason instanceof Halt)
    return { cause: 'shutdown', reason: signal.reason.message };
  return { cause: 'shutdown', reason: leaseLost?.aborted ? LEASE_LOST : 'The process is shutting down' };
}
