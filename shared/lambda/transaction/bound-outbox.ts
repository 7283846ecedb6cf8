import { MessageRefused, SchemaError } from '../../core/errors.ts';
import type { SqlExecutor } from '../../core/executor.ts';
import type { Telemetry } from '../../core/telemetry.ts';
import { pointsToSchema } from '../../inbox/store/database-errors.ts';
import type { Add } from '../../message/add.ts';
import type { Catalogue, NewMessageOf } from '../../message/catalogue.ts';
import { tieToMessage } from '../../message/context.ts';
import type { CancelResult, NewMessage } from '../../message/message.ts';
import { createOutbox, type FullOutbox, type ProducerOptions } from '../../outbox/producer.ts';
import { producerFromEnvironment } from '../../outbox/producer-environment.ts';
import type { EngineConnections } from '../runtime/engine.ts';
import { type Within, withOwnTurn } from './own-turn.ts';

/** The outbox of a transaction that Relaybox manages. */
export interface BoundOutbox<Messages extends Catalogue = Catalogue> {
  readonly add: Add<[], NewMessageOf<Messages>>;
}

/** A bound outbox that can also cancel. It is a type of its own, so that a stand-in for `BoundOutbox` needs no `cancel`. */
export interface FullBoundOutbox<Messages extends Catalogue = Catalogue> extends BoundOutbox<Messages> {
  /**
   * Removes a message that is still waiting for its `sendAt` or `delaySeconds`. If this returns `cancelled` and the
   * transaction commits, the message is never published, and its id can be added again.
   */
  cancel(id: string): Promise<CancelResult>;
}

/** Binds the producer to a transaction. Metrics and the wake wait for `committed`, which never rejects. */
export function bindOutbox<Tx>(
  within: Within<Tx>,
  connections: Pick<EngineConnections<Tx>, 'producer' | 'check'>,
  { telemetry, ...options }: ProducerOptions & { readonly telemetry: Telemetry },
): { readonly outbox: FullBoundOutbox; committed(): Promise<void> } {
  const added: Parameters<Telemetry['count']>[] = [];
  const deferred: Telemetry = { logger: telemetry.logger, count: (...count) => added.push(count) };
  const inOwnContext = tieToMessage();
  let producer: FullOutbox<SqlExecutor> | undefined;

  /** A producer does not check the schema at its start, so look for a missing table or grant now. */
  async function explain(error: unknown): Promise<never> {
    if (!pointsToSchema(error)) throw error;
    const found: unknown = await connections.check('producer').catch((found) => found);
    throw found instanceof SchemaError ? found : error;
  }

  function executorAfter(turn: Promise<void>): SqlExecutor {
    return {
      async query(text, values) {
        await turn;
        return await within.scope.use(({ executor }) => executor.query(text, values).catch(explain));
      },
    };
  }

  function run<Result>(
    use: (outbox: FullOutbox<SqlExecutor>, executor: SqlExecutor) => Promise<Result>,
  ): Promise<Result> {
    async function start(turn: Promise<void>): Promise<Result> {
      producer ??= createOutbox(connections.producer, {
        ...producerFromEnvironment(),
        ...options,
        telemetry: deferred,
      });
      return await use(producer, executorAfter(turn));
    }
    return withOwnTurn(within, (turn) => inOwnContext(() => start(turn)));
  }

  return {
    outbox: {
      add: (given: NewMessage) => run((outbox, executor) => outbox.add(executor, notTx(given))),
      cancel: (id) => run((outbox, executor) => outbox.cancel(executor, notTx(id))),
    } as FullBoundOutbox,
    async committed() {
      for (const count of added) telemetry.count(...count);
      if (added.length > 0) await producer?.wake();
    },
  };
}

/** Refuses a transaction as the first argument. An unbound box takes one there, so the two are easy to confuse. */
export function notTx<Given>(given: Given): Given {
  const { query, messageType } = Object(given);
  if (typeof query !== 'function' || messageType !== undefined) return given;
  throw new MessageRefused(
    'tx',
    'omitted (this call already runs in your transaction)',
    'the first argument',
  );
}
