import { Rejected, RetryAfter, Throttled, Unavailable } from '../../shared/core/errors.ts';
import { inboxBatchHandlerFor } from '../../shared/lambda/functions/inbox-batch-handler.ts';
import { type InboxHandlerFunction, inboxHandlerFor } from '../../shared/lambda/functions/inbox-handler.ts';
import type { Settings as FunctionSettings } from '../../shared/lambda/settings/environment.ts';
import type { HandlerOf } from '../../shared/lambda/transaction/bound-handler.ts';
import type { Process } from './clock.ts';
import { type SimulatedTx, simulatedEngine } from './database.ts';
import { handlerTimeouts, isBatched, RETRY, rateOf, type Settings } from './settings.ts';
import type { Message, World } from './world.ts';

export const SERVICE_FAULTS = ['refuses', 'hangs'] as const;

/** Longer than SQS can delay a wake. */
export const LATER_SECONDS = 1_000;

/** What a service that throttles asks for. */
export const HOLD_SECONDS = 3;

/** The longest that a handler works on a message that passes. */
export function handlerMs({ inHandler }: Message, settings: Settings): number {
  return inHandler === 'slow' ? (Math.min(...handlerTimeouts(settings)) * 1000) / 4 : 50;
}

const NEVER_MS = 1e12;

/** The user's side of a handler function. It is written as the guide to failures shows. */
export function handlerFunction(
  world: World,
  process: Process,
  types: readonly string[],
  functionSettings: FunctionSettings,
): InboxHandlerFunction {
  const { clock, settings } = world;

  async function callService(
    message: Message,
    asked: Message['inHandler'],
    signal: AbortSignal,
  ): Promise<void> {
    const fault = world.faultOf(message.type);
    if (fault?.how === 'throttles' || asked === 'always throttled') throw new Throttled(HOLD_SECONDS);
    if (fault) world.emit('hindered', message, 'inbox', fault);
    const hangs = fault ? fault.how === 'hangs' : asked === 'stalls';
    await clock.sleep(hangs ? NEVER_MS : clock.between(1, 20), signal).catch((cause: unknown) => {
      throw new Unavailable(message.type, { cause });
    });
    if (fault || asked === 'unavailable') throw new Unavailable(message.type);
  }

  async function work(message: Message, attempt: number, signal: AbortSignal): Promise<void> {
    const { inHandler } = message;
    await callService(message, inHandler, signal);
    if (inHandler === 'throws') throw new Error('A bug');
    if (inHandler === 'rejected') throw new Rejected('Never');
    if (inHandler === 'asks for a later retry' && attempt === 1) throw new RetryAfter(LATER_SECONDS);
    if (inHandler === 'hangs') await clock.sleep(NEVER_MS);
    if (inHandler === 'crashes' && !process.killed) {
      process.killedByMessage = true;
      world.kill(process);
    }
    await clock.sleep(clock.between(0.5, 1) * (handlerMs(message, settings) - 20), signal);
  }

  const handle: HandlerOf<unknown, SimulatedTx> = async ({ id, attempt }, { tx, signal }) => {
    if (process.killed) throw new Error('The process was killed');
    const run = { message: world.message(id), process, signal };
    const stopped = () => world.emit('stopped', run);
    world.log(`handles ${run.message.name}, attempt ${attempt}`, process);
    world.emit('started', run);
    signal.addEventListener('abort', stopped);
    try {
      await work(run.message, attempt, signal);
    } finally {
      signal.removeEventListener('abort', stopped);
      if (!signal.aborted) stopped();
    }
    await tx.write(() => world.emit('committed', run.message, 'handler'));
  };

  const onFailed: HandlerOf<unknown, SimulatedTx> = async ({ id }, { tx, signal }) => {
    await callService(world.message(id), 'passes', signal);
    await tx.write(() => world.emit('committed', world.message(id), 'onFailed'));
  };

  const options = {
    settings: functionSettings,
    parallelism: settings.handlerParallelism,
    retry: RETRY,
    onFailedKey: settings.onFailedKey,
    onLeaseLost: settings.onLeaseLost,
    ...(settings.hasOnFailed && { onFailed }),
  };
  const engine = simulatedEngine(world, process);
  if (!types.some((type) => isBatched(settings, type)))
    return inboxHandlerFor(engine)(
      Object.fromEntries(types.map((type) => [type, { handle, rate: rateOf(settings, type) }])),
      options,
    );
  const batching = { messageType: 'mailed', batchSize: settings.mailBatch, onLeaseLost: 'retry' };
  return inboxBatchHandlerFor(engine)({ ...options, ...batching }, async (messages, context) => {
    for (const message of messages) {
      context.signal.throwIfAborted();
      await handle(message, context);
    }
  });
}
