import * as v from 'valibot';
import { callable, oneOf } from '../../core/input.ts';
import { warnOnce } from '../../core/warn.ts';
import type { Catalogue } from '../../message/catalogue.ts';
import type { Engine } from '../runtime/engine.ts';
import type { InvocationContext } from '../runtime/invocation.ts';
import { checkOptions } from '../settings/options.ts';
import {
  type ManagedOptions,
  type ManagedTransaction,
  ManagedTransactions,
  managedRules,
  type Resolved,
  type TransactionTools,
} from '../transaction/managed.ts';
import { inside, sameDatabase, surrounding } from '../transaction/surrounding.ts';

/** Options of `withTransaction`. */
export interface WithTransactionOptions<Messages extends Catalogue = Catalogue>
  extends ManagedOptions<Messages> {
  /** Lambda's context. The transaction is rolled back when the invocation ends. @default a limit of 15 minutes */
  readonly context?: InvocationContext | undefined;
  /**
   * What the call does inside a handler or another `withTransaction` on the same database. `join` makes it part of that
   * transaction, and `separate` gives it its own. `transactional()` cannot be joined.
   * @default `separate`, with one warning if the call is nested
   */
  readonly nested?: 'join' | 'separate' | undefined;
}

/** Runs `work` in one transaction, and resolves to its result after the commit and the wake. A joined call leaves those to the transaction around it. */
export type WithTransaction<Tx> = <Result, Messages extends Catalogue = Catalogue>(
  work: (tools: TransactionTools<Tx, NoInfer<Messages>>) => Result,
  options?: WithTransactionOptions<Messages>,
) => Promise<Awaited<Result>>;

const rules = {
  ...managedRules,
  context: v.looseObject({}, "Lambda's context"),
  nested: oneOf('join', 'separate'),
};

const NESTED =
  "withTransaction was called inside a handler or another withTransaction, and has a transaction of its own. It commits even if the outer one rolls back, so a retry repeats its writes. Pass nested: 'join' to make it part of the outer transaction, or nested: 'separate' to keep it apart.";
const TOO_LATE =
  "withTransaction was called with nested: 'join' after the handler or the withTransaction around it had thrown an error. It commits on its own, so a retry repeats its writes. Wait for all parallel work before you throw, for example with Promise.allSettled.";

type Work<Tx> = (tools: TransactionTools<Tx>) => unknown;

/** Binds `withTransaction` to an engine. */
export function withTransactionFor<Tx>(engine: Engine<Tx>): WithTransaction<Tx> {
  const managed = new ManagedTransactions(engine);

  const around = ({ settings }: Resolved, state: 'running' | 'threw') =>
    surrounding<Tx>(engine.name, state).find(({ origin }) =>
      sameDatabase(origin.settings.database, settings.database),
    );

  function start(work: Work<Tx>, options: WithTransactionOptions = {}): Promise<unknown> {
    checkOptions('withTransaction', { work }, { work: callable }, ['work']);
    checkOptions('withTransaction', options, rules);
    const { nested } = options;
    const call = managed.resolve(options, options.context);
    const outer = around(call, 'running');
    if (outer && nested === 'join')
      return outer.scope.join(() => inside(outer, () => work(managed.join(outer, call))));
    if (outer && nested === undefined) warnOnce(NESTED);
    if (nested === 'join' && around(call, 'threw')) warnOnce(TOO_LATE);
    return runAlone(managed.open(call), work);
  }

  // Not `async`: the scope handles the rejection of a call that was not awaited, but only on the promise that it made.
  function run(work: Work<Tx>, options?: WithTransactionOptions): Promise<unknown> {
    try {
      return start(work, options);
    } catch (error) {
      return Promise.reject(error);
    }
  }
  return run as WithTransaction<Tx>;
}

async function runAlone<Tx>(transaction: ManagedTransaction<Tx>, work: Work<Tx>): Promise<unknown> {
  try {
    const result = await inside(transaction.joinable, () => work(transaction.tools));
    await transaction.commit();
    return result;
  } catch (error) {
    await transaction.rollback();
    throw error;
  }
}
