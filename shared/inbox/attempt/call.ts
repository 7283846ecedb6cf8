import type { StandardSchemaV1 } from '@standard-schema/spec';
import { Rejected } from '../../core/errors.ts';
import type { Logger, Telemetry } from '../../core/telemetry.ts';
import { storable } from '../../core/text.ts';
import { type Catalogue, definitionOf } from '../../message/catalogue.ts';
import { type MessageContext, withMessageContext } from '../../message/context.ts';
import { applicationHeaders, senderIdOf } from '../../message/envelope/names.ts';
import { columns } from '../../message/limits.ts';
import type { Message } from '../../message/message.ts';
import type { Transaction } from '../../transaction/transaction.ts';
import type { ClaimedInboxMessage } from '../store/store.ts';
import { type NumberOptions, readPayload } from './payload.ts';
import { refuseWrongReturn } from './returned.ts';

/** What a handler gets besides its message. */
export interface HandlerTools<Tx, Outbox> {
  /** The transaction that commits with the message's Processed mark, or not at all. */
  readonly tx: Tx;
  /** Adds messages in that transaction. */
  readonly outbox: Outbox;
  /** Aborted shortly before time runs out. Pass it to slow calls. */
  readonly signal: AbortSignal;
  /** Names the message in each line. */
  readonly logger: Logger;
}

/**
 * Your handler. Throw to retry the message, or throw `Rejected`, `RetryAfter`, `Throttled` or `Unavailable` to choose what
 * happens.
 */
export type MessageHandler<Payload, Tx, Outbox> = (
  message: Message<Payload>,
  tools: HandlerTools<Tx, Outbox>,
) => Promise<unknown> | unknown;

/** What an application's handler sees of a transaction. */
export interface BoundTransaction<Tx, Outbox> {
  readonly tx: Tx;
  readonly outbox: Outbox;
  /** Called once the transaction has committed, e.g. to wake the relay. Must not reject. */
  committed?(): Promise<void>;
}

/** How a handler is called, from the inbox or straight from a queue. */
export interface Handling<Payload, Tx, Outbox> extends NumberOptions {
  readonly handler: MessageHandler<Payload, Tx, Outbox>;
  /** Any Standard Schema. The handler gets its output. A payload that does not match is rejected. */
  readonly schema?: StandardSchemaV1<unknown, Payload> | undefined;
  /** Supplies the schema by message type. A type that it lacks is rejected. */
  readonly messages?: Catalogue | undefined;
  /** Passes the payload as text, without parsing it. @default false */
  readonly raw?: boolean | undefined;
  /** Gives the application its view of a transaction: the driver's, and an outbox bound to it. */
  readonly bind: (transaction: Transaction<Tx>) => BoundTransaction<Tx, Outbox>;
}

/** Application code with its view of the transaction. `Input` is a message, or a batch of them. */
export interface Callback<Input, Tx, Outbox> extends Pick<Handling<unknown, Tx, Outbox>, 'bind'> {
  readonly handler: (input: Input, tools: HandlerTools<Tx, Outbox>) => unknown;
}

/** A message as it is stored: its payload is text, and its headers include Relaybox's own. */
export type UnreadMessage = Pick<ClaimedInboxMessage, Exclude<keyof Message, 'id'> | 'externalMessageId'>;

/** What it takes to read a message. */
export type Reading<Payload> = Omit<Handling<Payload, never, never>, 'handler' | 'bind'> & {
  readonly telemetry?: Telemetry | undefined;
};

/** Parses and validates the payload. Throws `Rejected`. */
export async function readMessage<Payload>(
  unread: UnreadMessage,
  { schema: own, messages, raw, largeIntegers, telemetry }: Reading<Payload>,
): Promise<Message<Payload>> {
  const { payload: text, source, messageType, attempt, createdAt } = unread;
  const schema = messages ? (definitionOf(messages, messageType)?.schema as typeof own) : own;
  if (messages && !schema) throw new Rejected('The message type is not listed in the "messages" option');
  const id = senderIdOf(unread);
  const warn: Logger['warn'] = (line, fields) =>
    telemetry && messageLogger(telemetry.logger, { ...unread, id }).warn(line, fields);
  const payload = await readPayload(text, { schema, raw, largeIntegers, warn });
  return {
    id,
    source,
    messageType,
    payload,
    headers: applicationHeaders(unread.headers),
    correlationId: unread.correlationId ?? undefined,
    partitionKey: unread.partitionKey ?? undefined,
    attempt,
    createdAt,
  };
}

/**
 * Calls the handler in a transaction, so that the messages it adds know what caused them. Returns what to call after
 * the commit. Throws what the handler throws, or `WrongReturn`.
 */
export async function callHandler<Input, Tx, Outbox>(
  { handler, bind }: Callback<Input, Tx, Outbox>,
  transaction: Transaction<Tx>,
  input: Input,
  { cause, signal, logger }: { cause: MessageContext; signal: AbortSignal; logger: Logger },
): Promise<BoundTransaction<Tx, Outbox>['committed']> {
  const { tx, outbox, committed } = bind(transaction);
  const call = async () => await handler(input, { tx, outbox, signal, logger });
  refuseWrongReturn(await withMessageContext(cause, call));
  return committed;
}

type Identity = Pick<Message, 'id' | 'source' | 'messageType' | 'attempt'>;

/** The log fields that identify a message. `rowId` is what `relaybox show` takes. */
export function identityFields({ id, source, messageType, attempt }: Identity, rowId: string | undefined) {
  // A CloudEvent's id and source may have any length.
  const cut = (text: string) => storable(text, columns.externalMessageId);
  return { ...(rowId && { rowId }), source: cut(source), messageId: cut(id), messageType, attempt };
}

/** A logger that identifies the message in every line. */
export function messageLogger(logger: Logger, message: Identity, rowId?: string): Logger {
  return withFields(logger, identityFields(message, rowId));
}

/** A logger that adds these fields to every line. */
export function withFields(logger: Logger, about: Record<string, unknown>): Logger {
  return {
    debug: (text, fields) => logger.debug(text, { ...about, ...fields }),
    info: (text, fields) => logger.info(text, { ...about, ...fields }),
    warn: (text, fields) => logger.warn(text, { ...about, ...fields }),
    error: (text, fields) => logger.error(text, { ...about, ...fields }),
  };
}
