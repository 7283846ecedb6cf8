import { errorStack, errorText } from '../../core/error-text.ts';
import type { Failure } from '../../core/failure.ts';
import { SQL_SERVER_DEADLOCKS } from '../../core/retry.ts';
import { StaleStatement } from '../../transaction/transaction.ts';

/** Why a handler's attempt failed. Here the kind `unavailable` always means the database. */
export interface HandlerFailure extends Failure {
  readonly stack?: string | undefined;
  /** The handler said that a service it calls is down. */
  readonly serviceDown?: true;
  /** The whole type has to wait for `retryAfterSeconds`. */
  readonly throttled?: true;
  /** The database undid the transaction through no fault of the message. */
  readonly rerun?: true;
}

/** How a handler's errors are read. */
export interface ClassifyOptions {
  /** Treats the errors it accepts like `Unavailable`. */
  readonly isUnavailable?: ((error: unknown) => boolean) | undefined;
  /** Keeps the values that ORMs and databases quote in their errors. They may be payload data. @default false */
  readonly keepQueryValues?: boolean | undefined;
}

/**
 * Classifies what a handler threw. It never concludes that the database is down: an `ECONNREFUSED` may come from
 * anything the handler called. Never throws.
 */
export function classify(
  error: unknown,
  { isUnavailable, keepQueryValues = false }: ClassifyOptions = {},
): HandlerFailure {
  const failed = {
    kind: 'failed',
    reason: errorText(error, { keepQueryValues }),
    stack: errorStack(error),
  } as const;
  try {
    // By code, not by class: the application's bundle may have its own copy of our classes.
    const { code, seconds } = Object(error);
    if (code === 'RELAYBOX_REJECTED') return { ...failed, kind: 'rejected' };
    if (code === 'RELAYBOX_RETRY_AFTER' && typeof seconds === 'number' && seconds >= 0) {
      return { ...failed, retryAfterSeconds: seconds };
    }
    // With no wait at all, an attempt that costs nothing would repeat in a tight loop.
    if (code === 'RELAYBOX_THROTTLED' && Number.isFinite(seconds) && seconds >= 0)
      return { ...failed, throttled: true, retryAfterSeconds: seconds || 1 };
    if (error instanceof StaleStatement || isDeadlock(error)) return { ...failed, rerun: true };
    if (code === 'RELAYBOX_UNAVAILABLE' || isUnavailable?.(error) === true)
      return { ...failed, serviceDown: true };
  } catch {
    // A thrown value may have getters that throw, and the predicate may throw too.
  }
  return failed;
}

/** PostgreSQL's deadlock and serialization failure, and Prisma's code for both. */
const DEADLOCK_CODES: readonly unknown[] = ['40P01', '40001', 'P2034'];

/** Looks inside the wrappers of Drizzle (`cause`), TypeORM (`driverError`) and Prisma (`meta`), and at a batch's first error. */
function isDeadlock(error: unknown, depth = 0): boolean {
  if (error == null || depth > 4) return false;
  const { code, originalCode, number, cause, driverError, meta, precedingErrors } = Object(error);
  if (DEADLOCK_CODES.includes(originalCode ?? code) || SQL_SERVER_DEADLOCKS.includes(number)) return true;
  return isDeadlock(precedingErrors?.[0] ?? cause ?? driverError ?? meta?.driverAdapterError, depth + 1);
}
