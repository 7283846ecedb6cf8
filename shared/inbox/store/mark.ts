import type { SqlExecutor } from '../../core/executor.ts';
import type { Transaction } from '../../transaction/transaction.ts';
import { hasKey, type KeyLease } from './keys.ts';
import type { LockedKeys } from './locked-keys.ts';
import { failedRow, type SettleStatements, type Write } from './settle.ts';
import type { ClaimedInboxMessage, InboxStore, Marked, MarkOptions } from './store.ts';

/** What a mark does about a key that another transaction has locked. */
export type IfLocked = 'skip' | 'wait';

export interface EngineMarkOptions {
  /** The transaction's COMMIT may go along. */
  readonly withCommit: boolean;
  readonly ifLocked: IfLocked;
  /** How long the handler ran, by the worker's clock. */
  readonly runMs: number | null;
}

/** A mark as an engine reports it. */
export interface EngineMark extends Marked {
  /** The keys that it did not get, and has left as they were. */
  readonly skipped: readonly KeyLease[];
}

/**
 * How an engine writes in a handler's transaction. Both methods return nothing if a lease was lost, and the transaction
 * must then be rolled back.
 */
export interface MarkStatements extends Pick<SettleStatements, 'failing'> {
  markProcessed(
    executor: SqlExecutor,
    messages: readonly ClaimedInboxMessage[],
    options: EngineMarkOptions,
  ): Promise<EngineMark | undefined>;
  /** Locks a key, runs the write for one of its messages, and ends the key's lease. */
  markUnderKey(
    executor: SqlExecutor,
    key: KeyLease,
    write: Write,
    ifLocked: IfLocked,
  ): Promise<EngineMark | undefined>;
}

type Marks<Tx> = Required<Pick<InboxStore<Tx>, 'markProcessed' | 'commitProcessed' | 'markEnded'>>;

/** The marks of an inbox store, on an engine's statements. */
export function marks<Tx>(engine: MarkStatements, locked: LockedKeys): Marks<Tx> {
  async function mark(
    { skippedKeys }: MarkOptions,
    write: (ifLocked: IfLocked) => Promise<EngineMark | undefined>,
  ): Promise<Marked | undefined> {
    const marked = await write(skippedKeys ? 'skip' : 'wait');
    if (marked === undefined) return undefined;
    const { skipped, nextTypes } = marked;
    if (skipped.length > 0) skippedKeys?.noteSkipped((leftMs) => locked.queueToGiveBack(skipped, leftMs));
    return { nextTypes };
  }

  function processed(
    { executor }: Transaction<Tx>,
    messages: readonly ClaimedInboxMessage[],
    options: MarkOptions,
    withCommit: boolean,
  ): Promise<Marked | undefined> {
    const runMs = options.runMs ?? null;
    return mark(options, (ifLocked) =>
      engine.markProcessed(executor, messages, { withCommit, ifLocked, runMs }),
    );
  }

  return {
    markProcessed: (transaction, message, options = {}) => processed(transaction, [message], options, false),

    async commitProcessed(transaction, messages, options = {}) {
      const marked = await processed(transaction, messages, options, true).catch(async (error) => {
        await transaction.rollback();
        throw error;
      });
      await (marked ? transaction.commit() : transaction.rollback());
      return marked;
    },

    async markEnded(transaction, message, policy, options = {}) {
      const { executor } = transaction;
      // A deployment may have removed the hook since the handler gave up.
      const write = engine.failing([
        { ...failedRow(message, policy), compensated: policy.hasOnFailed === true },
      ]);
      if (hasKey(message))
        return await mark(options, (ifLocked) => engine.markUnderKey(executor, message, write, ifLocked));
      const { rows } = await write(executor);
      return rows.length > 0 ? { nextTypes: [] } : undefined;
    },
  };
}
