import * as v from 'valibot';
import { defaults } from '../../core/defaults.ts';
import { errorText } from '../../core/error-text.ts';
import { MessageRefused } from '../../core/errors.ts';
import { callable, fields, optional, readInput, withoutStrays } from '../../core/input.ts';
import type { TableNames } from '../../core/tables.ts';
import { silent, type Telemetry } from '../../core/telemetry.ts';
import { waitBriefly } from '../../core/time-limit.ts';
import type { Catalogue } from '../../message/catalogue.ts';
import { inherited } from '../../message/context.ts';
import type { NewInboxMessage, NewInboxMessageOf } from '../../message/inbox-message.ts';
import { contentBytes, sizes } from '../../message/limits.ts';
import type { AddResult } from '../../message/message.ts';
import { applyCatalogue, catalogue, checkStoredForm } from '../../message/schema.ts';
import { type Add, refuseOver } from '../../outbox/producer.ts';
import { inboxWakers, wakeQueuesFromEnvironment } from '../../publish/inbox-wakers.ts';
import { invocationTraceparent } from '../../publish/traceparent.ts';
import { wakeTypes } from '../../publish/waker.ts';
import type { NewInboxRow } from '../store/store.ts';
import { toInboxRow } from './row.ts';

/** Adds messages to the inbox in your own transaction. */
export interface Inbox<Tx, Messages extends Catalogue = Catalogue> {
  readonly add: Add<[tx: Tx], NewInboxMessageOf<Messages>>;
  /**
   * Call this after COMMIT to start the handlers of these types, or all handlers, now instead of at their next sweep.
   * Waits 200 ms at most, and never rejects.
   */
  wake(...messageTypes: string[]): Promise<void>;
}

/** Options of an inbox on either engine. */
export interface InboxOptions<Messages extends Catalogue = Catalogue> extends TableNames {
  /** Your catalogue from `defineMessages`. `add` then takes only its types, and validates their payloads. */
  readonly messages?: Messages | undefined;
  /** Wakes the handlers. An empty list means all of them. @default sends to the wake queues that `grantProduce` sets */
  readonly wake?: (messageTypes: readonly string[]) => Promise<void>;
  /** Returns the W3C trace context for messages that neither set nor inherit one. @default derived from Lambda's X-Ray id */
  readonly traceparent?: () => string | undefined;
  readonly telemetry?: Telemetry;
}

/** Writes rows in one round trip, and tells for each whether it was new. */
export type InsertInbox = (rows: readonly NewInboxRow[]) => Promise<readonly boolean[]>;

export interface AddOptions extends Pick<InboxOptions, 'messages' | 'traceparent'> {
  /** For messages that name none. */
  readonly consumer?: string | undefined;
  /** Called with each row that was new. */
  added?(row: NewInboxRow): void;
}

const MAX_ROWS = 1_000;

/** `inbox.add`. It checks every message before it writes any. */
export async function addToInbox(
  insert: InsertInbox,
  given: NewInboxMessage | readonly NewInboxMessage[],
  options: AddOptions,
): Promise<AddResult | AddResult[] | undefined> {
  const results: AddResult[] = [];
  for (const chunk of chunks(await toRows(Array.isArray(given) ? given : [given], options))) {
    const fresh = await insert(chunk);
    for (const [index, row] of chunk.entries()) {
      results.push({ id: row.externalMessageId, added: fresh[index] === true });
      if (fresh[index]) options.added?.(row);
    }
  }
  return Array.isArray(given) ? results : results[0];
}

async function toRows(messages: readonly NewInboxMessage[], options: AddOptions): Promise<NewInboxRow[]> {
  const traceparent = (options.traceparent ?? (() => invocationTraceparent(process.env)))();
  const { headers, correlationId } = inherited();
  const cause = { correlationId, headers: { ...(traceparent !== undefined && { traceparent }), ...headers } };
  refuseOver(sizes.messages, messages.length, 'messages', 'messages in one add');
  const rows: NewInboxRow[] = [];
  let bytes = 0;
  try {
    for (const given of messages) {
      const message = options.messages ? await withCatalogue(options.messages, given) : given;
      const row = toInboxRow(message, cause, options.consumer);
      if (options.messages) await checkStoredForm(options.messages, row);
      bytes += contentBytes(row);
      refuseOver(sizes.addedBytes, bytes, 'messages', 'bytes of payload in one add');
      rows.push(row);
    }
    return rows;
  } catch (error) {
    if (messages.length === 1 || !(error instanceof MessageRefused)) throw error;
    const place = `message ${rows.length + 1} of ${messages.length}`;
    throw new MessageRefused(error.field, error.limit, `${error.actual} (${place})`);
  }
}

/** A definition's destination concerns only the outbox. */
async function withCatalogue(messages: Catalogue, message: NewInboxMessage): Promise<NewInboxMessage> {
  const { partitionKey } = await applyCatalogue(
    messages,
    message as NewInboxMessage & { destination: never },
  );
  return { ...message, ...(partitionKey !== undefined && { partitionKey }) };
}

function* chunks(rows: readonly NewInboxRow[]): Generator<NewInboxRow[]> {
  let chunk: NewInboxRow[] = [];
  let bytes = 0;
  for (const row of rows) {
    const size = contentBytes(row);
    if (chunk.length === MAX_ROWS || bytes + size > defaults.claimBytes) {
      yield chunk;
      [chunk, bytes] = [[], 0];
    }
    chunk.push(row);
    bytes += size;
  }
  if (chunk.length > 0) yield chunk;
}

const rules = optional({
  schema: v.string('text'),
  outboxTable: v.string('text'),
  inboxTable: v.string('text'),
  messages: catalogue,
  wake: callable,
  traceparent: callable,
  telemetry: v.unknown(),
});

/** Builds an inbox on an engine's insert. */
export function createInbox<Tx, Messages extends Catalogue>(
  insert: (tx: Tx, rows: readonly NewInboxRow[]) => Promise<readonly boolean[]>,
  options: InboxOptions<Messages>,
): Inbox<Tx, Messages> {
  readInput('options for the inbox', fields(rules), withoutStrays('the inbox', options, Object.keys(rules)));
  const { telemetry = silent, wake = wakeFromEnvironment(telemetry) } = options;
  const adding = { ...options, consumer: '', added: () => telemetry.count('Ingested', 1) };
  const add = (tx: Tx, given: NewInboxMessage) => addToInbox((rows) => insert(tx, rows), given, adding);
  return {
    add: add as Inbox<Tx, Messages>['add'],
    async wake(...messageTypes) {
      const sent = (async () => await wake(messageTypes))().catch((error: unknown) => {
        telemetry.logger.warn('Could not wake the handlers. The next sweep will pick up the messages', {
          reason: errorText(error),
        });
      });
      await waitBriefly(defaults.wakeTimeoutMs, sent);
    },
  };
}

function wakeFromEnvironment({ logger }: Telemetry): NonNullable<InboxOptions['wake']> {
  const wakers = inboxWakers(wakeQueuesFromEnvironment(), logger);
  return (messageTypes) => (messageTypes.length > 0 ? wakeTypes(wakers, messageTypes) : wakers.wakeAll());
}
