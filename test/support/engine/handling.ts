import { Deadline } from '../../../shared/core/deadline.ts';
import type { Callback } from '../../../shared/inbox/attempt/work.ts';
import type { FullInboxStore } from '../../../shared/inbox/store/store.ts';
import type { HandlingReport } from '../../../shared/inbox/worker/handle-due.ts';
import type { HandlerContextOf } from '../../../shared/lambda/transaction/bound-handler.ts';
import type { AddResult, Message, NewMessage } from '../../../shared/message/message.ts';
import type { Transaction } from '../../../shared/transaction/transaction.ts';
import { type HandleOptions, handleTypes } from '../handle-types.ts';
import type { EngineDatabase, TestTx } from './test-engine.ts';

/** The outbox as a handler gets it. */
export interface TestOutbox {
  add(message: NewMessage): Promise<AddResult>;
}

type Handler<Input> = (
  input: Input,
  tools: Omit<HandlerContextOf<TestTx>, 'outbox' | 'inbox'> & { outbox: TestOutbox },
) => unknown;
export type TestHandler<Payload = unknown> = Handler<Message<Payload>>;
type Options<Payload> = Partial<HandleOptions<Payload, TestTx>>;

/** What tests of handling need, over one database. */
export interface Handling {
  /** Gives a handler the transaction and an outbox bound to it, as the Lambda layer does. */
  bind<Input>(handler: Handler<Input>): Callback<Input, TestTx>;
  /** Handles what is due of `order.placed` in a store, with short margins and retries at once. */
  handlerOf(
    store: FullInboxStore<TestTx>,
  ): <Payload = unknown>(
    handler: TestHandler<Payload>,
    options?: Options<Payload>,
  ) => Promise<HandlingReport>;
  /** A handler that writes its message's id. */
  readonly write: TestHandler;
}

export function handlingOn(db: EngineDatabase): Handling {
  const bind: Handling['bind'] =
    (handler) =>
    (input, { transaction, signal, logger }) => {
      const outbox: TestOutbox = { add: (message) => db.producer.add(transaction.executor, message) };
      return handler(input, { tx: transaction.tx, outbox, signal, logger });
    };
  return {
    bind,
    handlerOf:
      (store) =>
      async <Payload>(handler: TestHandler<Payload>, options: Options<Payload> = {}) =>
        await handleTypes<Payload, TestTx>({
          store,
          messageType: 'order.placed',
          handler: bind(handler),
          retry: { firstSeconds: 0, factor: 1, maxSeconds: 0 },
          deadline: Deadline.in(20_000),
          marginMs: 50,
          ...options,
        }),
    write: (message, { tx }) => db.effects.write(tx, message.id),
  };
}

/** The same transaction with another commit. Its plain executor keeps the COMMIT from going along with the mark. */
export function withCommit<Tx>(transaction: Transaction<Tx>, commit: () => Promise<void>): Transaction<Tx> {
  return {
    tx: transaction.tx,
    executor: { query: (text, values) => transaction.executor.query(text, values) },
    commit,
    rollback: () => transaction.rollback(),
    destroy: () => transaction.destroy(),
    endedInside: () => transaction.endedInside?.(),
  };
}
