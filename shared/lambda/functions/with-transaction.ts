import * as v from 'valibot';
import { callable } from '../../core/input.ts';
import type { Catalogue } from '../../message/catalogue.ts';
import type { Engine } from '../runtime/engine.ts';
import type { InvocationContext } from '../runtime/invocation.ts';
import { checkOptions } from '../settings/options.ts';
import {
  type ManagedOptions,
  managedRules,
  managedTransactions,
  type TransactionTools,
} from '../transaction/managed.ts';

/** Options of `withTransaction`. */
export interface WithTransactionOptions<Messages extends Catalogue = Catalogue>
  extends ManagedOptions<Messages> {
  /** Lambda's context. The transaction is rolled back when the invocation ends. @default a limit of 15 minutes */
  readonly context?: InvocationContext | undefined;
}

/** Runs `work` in one transaction, and resolves to its result after the commit and the wake. */
export type WithTransaction<Tx> = <Result, Messages extends Catalogue = Catalogue>(
  work: (tools: TransactionTools<Tx, NoInfer<Messages>>) => Result,
  options?: WithTransactionOptions<Messages>,
) => Promise<Awaited<Result>>;

const rules = { ...managedRules, context: v.looseObject({}, "Lambda's context") };

/** Binds `withTransaction` to an engine. */
export function withTransactionFor<Tx>(engine: Engine<Tx>): WithTransaction<Tx> {
  const open = managedTransactions(engine);
  async function run(work: (tools: TransactionTools<Tx>) => unknown, options: WithTransactionOptions = {}) {
    checkOptions('withTransaction', { work }, { work: callable }, ['work']);
    checkOptions('withTransaction', options, rules);
    const transaction = open(options, options.context);
    try {
      const result = await work(transaction.tools);
      await transaction.commit();
      return result;
    } catch (error) {
      await transaction.rollback();
      throw error;
    }
  }
  return run as WithTransaction<Tx>;
}
