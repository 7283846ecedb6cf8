import type { Catalogue, MessageOf } from '../../message/catalogue.ts';
import type { Message } from '../../message/message.ts';
import type { InboxConnector } from '../runtime/engine.ts';
import type { HandlerContextOf } from '../transaction/bound-handler.ts';
import type { ThrowsFailures } from '../transaction/result.ts';
import { handlerFunction, type InboxHandlerFunction } from './inbox-handler.ts';
import { type InboxBatchHandlerOptions, readBatchDefinition } from './inbox-handler-options.ts';

/** `inboxBatchHandler`. A catalogue decides the messages' type, and returning an error does not compile. */
export type InboxBatchHandler<Tx> = <
  Payload = unknown,
  Returned = unknown,
  Messages extends Catalogue = Catalogue,
  Type extends keyof Messages & string = keyof Messages & string,
>(
  options: InboxBatchHandlerOptions<Payload, Tx, Messages, Type>,
  handler: ((
    messages: (string extends keyof Messages
      ? Message<Payload>
      : MessageOf<NoInfer<Messages>, NoInfer<Type>>)[],
    context: HandlerContextOf<Tx, NoInfer<Messages>>,
  ) => Returned) &
    ThrowsFailures<Returned>,
) => InboxHandlerFunction;

/** Binds `inboxBatchHandler` to an engine. */
export function inboxBatchHandlerFor<Tx>(engine: InboxConnector<Tx>): InboxBatchHandler<Tx> {
  return (options: unknown, handler: unknown) =>
    handlerFunction(engine, readBatchDefinition<Tx>(options, handler));
}
