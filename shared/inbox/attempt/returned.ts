import { types } from 'node:util';
import { isError } from '../../core/error-text.ts';
import { WrongReturn } from '../../core/errors.ts';
import { warnInHandler } from '../../message/warn-in-handler.ts';
import {
  type Fields,
  failureShape,
  hasErrorStatus,
  hasItemFailures,
  isThenable,
  UNAWAITED,
  unstartedShape,
} from './failure-shapes.ts';

/** Values that signal a failure. Returning one would count as success. */
type ToBeThrown = Error | { readonly batchItemFailures: unknown };

/** Makes a handler that returns an error or an SQS batch response fail to compile. */
export type ThrowsFailures<Returned> = 0 extends 1 & Awaited<Returned>
  ? unknown // any
  : [Extract<Awaited<Returned>, ToBeThrown>] extends [never]
    ? unknown
    : { readonly 'throw this value: return values are ignored': never };

/**
 * Refuses those at run time, and also generators, HTTP errors and lists that hold a failure. Otherwise the message would
 * be marked Processed. A value that only looks like a failure may be business data, so it gets a warning. So does
 * work that was never started.
 */
export function refuseWrongReturn(returned: unknown, messageType: string | undefined): void {
  const unstarted = unstartedShape(returned);
  if (unstarted !== undefined)
    warnInHandler(
      `A handler returned ${unstarted}, which Relaybox does not run, and its message counts as handled. Run it in the handler, and await its result. If it has already run, return nothing.`,
      { messageType },
    );
  if (typeof returned !== 'object' || returned === null) return;
  if (isError(returned)) {
    throw new WrongReturn('The handler returned an error instead of throwing it', { cause: returned });
  }
  if (types.isGeneratorObject(returned)) {
    throw new WrongReturn(
      'The handler is a generator function, so its body never ran. Remove the * from its declaration.',
    );
  }
  if (hasItemFailures(returned as Fields)) {
    throw new WrongReturn(
      'The handler returned batchItemFailures, but Relaybox builds the SQS response itself. To retry the message, throw an error.',
    );
  }
  if (hasErrorStatus(returned as Fields)) {
    throw new WrongReturn(
      `The handler returned a response with statusCode ${(returned as Fields)['statusCode']}, but return values are ignored. To retry the message, throw an error.`,
    );
  }
  if (Array.isArray(returned)) refuseFailedResults(returned, returned.some(isFulfilled));
  const shape = failureShape(returned);
  if (shape === undefined) return;
  // A query of Drizzle or Knex looks like a promise, but runs only when it is awaited.
  const advice = shape.endsWith(UNAWAITED)
    ? 'Await each one, as with Promise.all, or its work may never run.'
    : 'To report a failure, throw an error. Otherwise return nothing.';
  warnInHandler(
    `A handler returned ${shape}, and its message counts as handled: Relaybox ignores return values. ${advice}`,
    { messageType },
  );
}

/** A batch handler may look as if it could answer for each message, as with `messages.map(async …)`. */
export function refuseWrongResults(returned: unknown): void {
  if (!Array.isArray(returned)) return;
  if (returned.some(isThenable)) {
    // An unhandled rejection of one of them would end the process.
    void Promise.allSettled(returned.filter(types.isPromise));
    throw new WrongReturn(
      'The handler returned an array of promises. Await them, for example with Promise.all.',
    );
  }
  // Halving ends with a list of one rejection, which has no fulfilled result beside it.
  const allSettled = returned.every((result) => isFulfilled(result) || isRejected(result));
  refuseFailedResults(returned, allSettled);
}

/** @param settled the list is known to come from `Promise.allSettled`. Otherwise `{ status, reason }` may be a row. */
function refuseFailedResults(results: readonly unknown[], settled: boolean): void {
  for (const result of results) {
    const { status, reason } = Object(result);
    const rejected = status === 'rejected' && (isError(reason) || (settled && isRejected(result)));
    if (!rejected && !isError(result)) continue;
    throw new WrongReturn(
      'The handler returned an error among its results. To retry its message, throw it.',
      {
        cause: rejected ? reason : result,
      },
    );
  }
}

function isFulfilled(result: unknown): boolean {
  return Object(result).status === 'fulfilled' && fieldsOf(result) === 'status,value';
}

function isRejected(result: unknown): boolean {
  return Object(result).status === 'rejected' && fieldsOf(result) === 'reason,status';
}

function fieldsOf(result: unknown): string {
  return Object.keys(Object(result)).sort().join();
}
