import type { Catalogue, MessageOf } from '../../message/catalogue.ts';
import type { Message, ScheduledMessage } from '../../message/message.ts';
import type { InboxConnector } from '../runtime/engine.ts';
import type { HandlerContextOf } from '../transaction/bound-handler.ts';
import type { ThrowsFailures } from '../transaction/result.ts';
import { handlerFunction, type InboxHandlerFunction } from './inbox-handler.ts';
import { type InboxBatchHandlerOptions, readBatchDefinition } from './inbox-handler-options.ts';

type Batched<Payload, Messages extends Catalogue, Type extends keyof Messages> = string extends keyof Messages
  ? Message<Payload>
  : MessageOf<NoInfer<Messages>, NoInfer<Type>>;

type GivenBatchHandler<Each, Tx, Returned, Messages extends Catalogue> = ((
  messages: Each[],
  context: HandlerContextOf<Tx, NoInfer<Messages>>,
) => Returned) &
  ThrowsFailures<Returned>;

/** The forms of `inboxBatchHandler`. A catalogue decides the messages' type, and returning an error does not compile. */
export interface InboxBatchHandler<Tx> {
  // With a schedule.
  <
    Payload = unknown,
    Returned = unknown,
    Messages extends Catalogue = Catalogue,
    Type extends keyof Messages & string = keyof Messages & string,
  >(
    options: InboxBatchHandlerOptions<Payload, Tx, Messages, Type> & { readonly schedule: object },
    handler: GivenBatchHandler<ScheduledMessage<Batched<Payload, Messages, Type>>, Tx, Returned, Messages>,
  ): InboxHandlerFunction;
  // Without one.
  <
    Payload = unknown,
    Returned = unknown,
    Messages extends Catalogue = Catalogue,
    Type extends keyof Messages & string = keyof Messages & string,
  >(
    options: InboxBatchHandlerOptions<Payload, Tx, Messages, Type>,
    handler: GivenBatchHandler<Batched<Payload, Messages, Type>, Tx, Returned, Messages>,
  ): InboxHandlerFunction;
}

/** Binds `inboxBatchHandler` to an engine. */
export function inboxBatchHandlerFor<Tx>(engine: InboxConnector<Tx>): InboxBatchHandler<Tx> {
  return (options: unknown, handler: unknown) =>
    handlerFunction(engine, readBatchDefinition<Tx>(options, handler));
}
