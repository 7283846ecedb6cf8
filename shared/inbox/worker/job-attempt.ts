import { commonCause } from '../../message/context.ts';
import { asSent } from '../../message/envelope/earlier-releases.ts';
import { senderIdOf } from '../../message/envelope/names.ts';
import type { Message } from '../../message/message.ts';
import type { Transaction } from '../../transaction/transaction.ts';
import {
  type AttemptEnd,
  type AttemptOptions,
  ending,
  type Finish,
  processSpan,
  transact,
} from '../attempt/attempt.ts';
import {
  type Callback,
  callHandler,
  messageLogger,
  type Reading,
  readMessage,
  type UnreadMessage,
  withFields,
} from '../attempt/call.ts';
import type { Marked } from '../store/store.ts';
import type { Job } from './jobs.ts';
import type { HandleSettings } from './options.ts';
import { aboutAll } from './tally.ts';

/** The types that are now due in the messages' keys. */
type NextTypes = readonly string[];

/**
 * Runs the handler and marks its messages Processed, or, once the handler has given up on a message, runs `onFailed` and
 * marks it Failed. The writes and the marks commit together. `undone` means that a lease was lost. Never rejects.
 */
export function handleMessages<Payload, Tx, Outbox>(
  job: Job,
  settings: HandleSettings<Payload, Tx, Outbox>,
  limits: AttemptOptions<Tx>,
): Promise<AttemptEnd<NextTypes>> {
  const { telemetry, onFailed, bind } = settings;
  const first = asSent(job[0]);
  const sent = [first, ...job.slice(1).map(asSent)];

  async function run<Input>(
    read: () => Promise<readonly [Input, Callback<Input, Tx, Outbox>]>,
    attempt: number,
  ) {
    let committed: (() => Promise<void>) | undefined;
    const end = await transact<Tx, NextTypes>(limits, async (begin, signal) => {
      // Read first, so that an invalid payload costs no transaction.
      const [input, callback] = await read();
      const transaction = await begin();
      const logger =
        job.length > 1
          ? withFields(telemetry.logger, aboutAll(job))
          : messageLogger(telemetry.logger, { ...first, id: senderIdOf(first), attempt }, first.rowId);
      committed = await callHandler(callback, transaction, input, {
        cause: commonCause(sent),
        signal,
        logger,
      });
      return await mark(job, settings, transaction);
    });
    if (end.kind === 'committed') await committed?.();
    return end;
  }

  async function readAll(): Promise<Message<Payload>[]> {
    const messages: Message<Payload>[] = [];
    for (const message of sent) messages.push(await readMessage(message, settings));
    return messages;
  }

  const subject = () => ({
    destination: first.messageType,
    consumer: first.consumer,
    messages: sent.map((message) => ({ ...message, id: senderIdOf(message) })),
  });
  return processSpan(subject, () => {
    if (first.ending) {
      const { finalAttempt: attempt, reason } = first.ending;
      return run(async () => {
        const { message, valid } = await readLeniently({ ...first, attempt }, settings);
        // A deployment may have removed the callback since the handler gave up.
        return [message, onFailed?.({ reason, valid }) ?? { handler: () => undefined, bind }];
      }, attempt);
    }
    if (settings.batched) return run(async () => [await readAll(), settings], first.attempt);
    return run(async () => [await readMessage(first, settings), settings], first.attempt);
  });
}

/** Marks the messages, unless the store can do that along with the commit. */
async function mark<Payload, Tx, Outbox>(
  job: Job,
  settings: HandleSettings<Payload, Tx, Outbox>,
  transaction: Transaction<Tx>,
): Promise<Finish<NextTypes>> {
  const { store } = settings;
  const [first] = job;
  if (!first.ending && store.commitProcessed) {
    return async () => {
      const marked = await store.commitProcessed?.(transaction, job);
      return { kind: marked ? 'committed' : 'undone', value: marked?.nextTypes ?? [] };
    };
  }
  const nextTypes: string[] = [];
  for (const message of job) {
    const marked: Marked | undefined = message.ending
      ? await store.markEnded(transaction, message, settings)
      : await store.markProcessed(transaction, message);
    if (!marked) return ending(transaction, 'undone', []);
    nextTypes.push(...marked.nextTypes);
  }
  return ending(transaction, 'committed', nextTypes);
}

/** The payload as the handler got it. If that fails, the plain JSON, and if that fails too, the text. */
async function readLeniently(
  unread: UnreadMessage,
  options: Reading<unknown>,
): Promise<{ readonly message: Message; readonly valid: boolean }> {
  try {
    return { message: await readMessage(unread, options), valid: true };
  } catch {
    const { raw, largeIntegers = 'string' } = options;
    const message = await readMessage(unread, { raw, largeIntegers }).catch(() =>
      readMessage(unread, { raw: true }),
    );
    return { message, valid: false };
  }
}
