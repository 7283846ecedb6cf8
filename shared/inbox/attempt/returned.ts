import { types } from 'node:util';
import { WrongReturn } from '../../core/errors.ts';

/** Values that signal a failure. Returning one would count as success. */
type ToBeThrown = Error | { readonly batchItemFailures: unknown };

/** Makes a handler that returns an error or an SQS batch response fail to compile. */
export type ThrowsFailures<Returned> = 0 extends 1 & Awaited<Returned>
  ? unknown // any
  : [Extract<Awaited<Returned>, ToBeThrown>] extends [never]
    ? unknown
    : { readonly 'throw this value: return values are ignored': never };

/** Refuses those at run time, and also generators and HTTP errors. Otherwise the message would be marked Processed. */
export function refuseWrongReturn(returned: unknown): void {
  if (typeof returned !== 'object' || returned === null) return;
  if (returned instanceof Error) {
    throw new WrongReturn('The handler returned an error instead of throwing it', { cause: returned });
  }
  if (types.isGeneratorObject(returned)) {
    throw new WrongReturn(
      'The handler is a generator function, so its body never ran. Remove the * from its declaration.',
    );
  }
  const { batchItemFailures, statusCode } = returned as Readonly<Record<string, unknown>>;
  if (Array.isArray(batchItemFailures) && batchItemFailures.length > 0) {
    throw new WrongReturn(
      'The handler returned batchItemFailures, but Relaybox builds the SQS response itself. To retry the message, throw an error.',
    );
  }
  if (typeof statusCode === 'number' && statusCode >= 400) {
    throw new WrongReturn(
      `The handler returned a response with statusCode ${statusCode}, but return values are ignored. To retry the message, throw an error.`,
    );
  }
}

/** A batch handler may look as if it could answer for each message, as with `messages.map(async …)`. */
export function refuseWrongResults(returned: unknown): void {
  if (!Array.isArray(returned)) return;
  // Any thenable: an ORM's query does not even run until it is awaited.
  if (returned.some((result) => typeof Object(result).then === 'function')) {
    // An unhandled rejection of one of them would end the process.
    void Promise.allSettled(returned.filter(types.isPromise));
    throw new WrongReturn(
      'The handler returned an array of promises. Await them, for example with Promise.all.',
    );
  }
  for (const result of returned) {
    const { status, reason } = Object(result);
    const rejected = status === 'rejected' && reason instanceof Error;
    if (!rejected && !(result instanceof Error)) continue;
    throw new WrongReturn(
      'The handler returned an error among its results. To retry its message, throw it.',
      {
        cause: rejected ? reason : result,
      },
    );
  }
}
