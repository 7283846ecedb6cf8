import { NotYet, Rejected, RetryAfter, Throttled, Unavailable } from '../../shared/core/errors.ts';
import { inboxBatchHandlerFor } from '../../shared/lambda/functions/inbox-batch-handler.ts';
import { type InboxHandlerFunction, inboxHandlerFor } from '../../shared/lambda/functions/inbox-handler.ts';
import { type SqsConsumerFunction, sqsConsumerFor } from '../../shared/lambda/functions/sqs-consumer.ts';
import type { Settings as FunctionSettings } from '../../shared/lambda/settings/environment.ts';
import type { HandlerContextOf, HandlerOf } from '../../shared/lambda/transaction/bound-handler.ts';
import type { Message as Handled } from '../../shared/message/message.ts';
import type { Process } from './clock.ts';
import { type SimulatedTx, simulatedEngine } from './database.ts';
import { forInbox, forOutbox, newMessages, noteCancel, noteCommit } from './messages.ts';
import {
  CONSUMED,
  handlerTimeouts,
  isBatched,
  maxPerTenantOf,
  RETRY,
  rateOf,
  type Settings,
} from './settings.ts';
import type { Message, World } from './world.ts';

export const SERVICE_FAULTS = ['refuses', 'hangs'] as const;

/** Longer than SQS can delay a wake. */
export const LATER_SECONDS = 1_000;

/** What a service that throttles asks for. */
export const HOLD_SECONDS = 3;

/** What a tenant's endpoint asks for. Both outlast an idle instance, so a new one may meet the end of the hold. */
export const TENANT_HOLD_SECONDS = { once: 200, always: 15 };

/** How a message waits that is not ready. */
export const NOT_YET = { seconds: 4, maxTimes: 3, reason: 'Still rendering' };

/** The longest that a handler works on a message that passes. */
export function handlerMs({ inHandler, type }: Message, settings: Settings): number {
  const timeouts = type === CONSUMED ? [settings.lambdaTimeoutSeconds] : handlerTimeouts(settings);
  return inHandler === 'slow' ? (Math.min(...timeouts) * 1000) / 4 : 50;
}

const NEVER_MS = 1e12;

/** The user's side of a function. It is written as the guide to failures shows. */
function handlersOf(world: World, process: Process) {
  const { clock, settings } = world;

  async function callService(
    message: Message,
    asked: Message['inHandler'],
    signal: AbortSignal,
  ): Promise<void> {
    const fault = world.faultOf(message.type);
    world.emit('answered', message.type, process);
    if (fault?.how === 'throttles' || asked === 'always throttled') throw new Throttled(HOLD_SECONDS);
    if (fault) world.emit('hindered', message, 'inbox', fault);
    const hangs = fault ? fault.how === 'hangs' : asked === 'stalls';
    await clock.sleep(hangs ? NEVER_MS : clock.between(1, 20), signal).catch((cause: unknown) => {
      throw new Unavailable(message.type, { cause });
    });
    if (fault || asked === 'unavailable') throw new Unavailable(message.type);
  }

  function throttleTenant(message: Message, seconds: number): never {
    if (message.tenant !== undefined) world.emit('tenant throttled', message, seconds);
    throw new Throttled(seconds, { scope: 'tenant' });
  }

  async function work(message: Message, attempt: number, signal: AbortSignal): Promise<void> {
    const { inHandler } = message;
    await callService(message, inHandler, signal);
    if (inHandler === 'throws') throw new Error('A bug');
    if (inHandler === 'rejected') throw new Rejected('Never');
    if (inHandler === 'asks for a later retry' && attempt === 1) throw new RetryAfter(LATER_SECONDS);
    if (inHandler === 'always throttles its tenant') throttleTenant(message, TENANT_HOLD_SECONDS.always);
    if (inHandler === 'throttles its tenant once' && attempt === 1 && !message.received?.lastError)
      throttleTenant(message, TENANT_HOLD_SECONDS.once);
    // An `sqsConsumer` counts its waits as attempts.
    const waits = message.type === CONSUMED ? attempt - 1 : message.waits;
    if (inHandler === 'never ready' && waits === 1 && attempt === 1)
      throw new Error('A bug between two waits');
    if (inHandler === 'never ready' || (inHandler === 'ready later' && waits < NOT_YET.maxTimes))
      throw new NotYet(NOT_YET.seconds, NOT_YET);
    if (inHandler === 'hangs') await clock.sleep(NEVER_MS);
    if (inHandler === 'crashes' && !process.killed) {
      process.killedByMessage = true;
      world.kill(process);
    }
    await clock.sleep(clock.between(0.5, 1) * (handlerMs(message, settings) - 20), signal);
  }

  /** Each attempt adds a new message, so one that outlives a rollback shows. */
  async function followUp(
    cause: Message,
    { tx, outbox, inbox }: HandlerContextOf<SimulatedTx>,
  ): Promise<void> {
    const { followUp, destination, key } = cause;
    if (!followUp) return;
    if ('cancels' in followUp) {
      if ((await outbox.cancel(followUp.cancels.id)) !== 'cancelled') return;
      return await tx.write(() => Object.assign(followUp.cancels, { cancelled: true }));
    }
    if ('cancelsJob' in followUp) {
      if ((await inbox.cancel({ source: 'shop', id: followUp.cancelsJob.id })) !== 'cancelled') return;
      return await tx.write(() => noteCancel(world, followUp.cancelsJob));
    }
    const [next] = newMessages(world, { to: destination, type: followUp.type, keys: key ? 1 : 0 }) as [
      Message,
    ];
    await (followUp.box === 'outbox' ? outbox.add(forOutbox(next)) : inbox.add(forInbox(next, settings)));
    await tx.write(() => noteCommit(world, next, followUp.box));
  }

  const handle: HandlerOf<unknown, SimulatedTx> = async ({ id, attempt, replay, tenant }, context) => {
    const { tx, signal } = context;
    if (process.killed) throw new Error('The process was killed');
    const run = { message: world.message(id), process, signal };
    if (tenant !== run.message.tenant)
      world.violate('tenant', `${run.message.name} has the tenant ${tenant}`);
    const stopped = () => world.emit('stopped', run);
    world.log(`handles ${run.message.name}, attempt ${attempt}`, process);
    world.emit('started', run);
    signal.addEventListener('abort', stopped);
    try {
      await followUp(run.message, context);
      await work(run.message, attempt, signal);
    } finally {
      signal.removeEventListener('abort', stopped);
      if (!signal.aborted) stopped();
    }
    await tx.write(() => world.emit('committed', run.message, 'handler', replay));
  };

  const onFailed: HandlerOf<unknown, SimulatedTx> = async ({ id, replay }, { tx, signal }) => {
    await callService(world.message(id), 'passes', signal);
    await tx.write(() => world.emit('committed', world.message(id), 'onFailed', replay));
  };

  /** Takes the messages of one call, which is one message unless the handler is batched. */
  async function handleAll(
    messages: readonly Handled[],
    context: HandlerContextOf<SimulatedTx>,
  ): Promise<void> {
    if (!process.killed) for (const { id } of messages) world.emit('called', world.message(id));
    for (const [place, message] of messages.entries()) {
      if (place > 0) context.signal.throwIfAborted();
      await handle(message, context);
    }
  }

  const handleOne: HandlerOf<unknown, SimulatedTx> = (message, context) => handleAll([message], context);
  return { handleOne, handleAll, onFailed };
}

/** An `inboxHandler` or an `inboxBatchHandler` for these types. */
export function handlerFunction(
  world: World,
  process: Process,
  types: readonly string[],
  functionSettings: FunctionSettings,
): InboxHandlerFunction {
  const { settings } = world;
  const { handleOne: handle, handleAll, onFailed } = handlersOf(world, process);
  const options = {
    settings: functionSettings,
    parallelism: settings.handlerParallelism,
    retry: RETRY,
    onFailedKey: settings.onFailedKey,
    onLeaseLost: settings.onLeaseLost,
    ...(settings.hasOnFailed && { onFailed }),
  };
  const engine = simulatedEngine(world, process);
  const entryOf = (type: string) => ({
    handle,
    rate: rateOf(settings, type),
    maxPerTenant: maxPerTenantOf(settings, type),
  });
  if (!types.some((type) => isBatched(settings, type)))
    return inboxHandlerFor(engine)(Object.fromEntries(types.map((type) => [type, entryOf(type)])), options);
  const batching = { messageType: 'mailed', batchSize: settings.mailBatch, onLeaseLost: 'retry' };
  return inboxBatchHandlerFor(engine)(
    { ...options, ...batching, rate: rateOf(settings, 'mailed') },
    handleAll,
  );
}

export function consumerFunction(
  world: World,
  process: Process,
  settings: FunctionSettings,
): SqsConsumerFunction {
  const options = { settings, consumer: 'billing', parallelism: world.settings.handlerParallelism };
  return sqsConsumerFor(simulatedEngine(world, process))(options, handlersOf(world, process).handleOne);
}
