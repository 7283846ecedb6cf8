import { types } from 'node:util';
import { WrongReturn } from '../core/errors.ts';

/** Values that signal a failure. Returning one would count as success. */
type ToBeThrown = Error | { readonly batchItemFailures: unknown };

/** Makes a handler that returns an error or an SQS batch response fail to compile. Any other return value is ignored. */
export type ThrowsFailures<Returned> = 0 extends 1 & Awaited<Returned>
  ? unknown // any
  : [Extract<Awaited<Returned>, ToBeThrown>] extends [never]
    ? unknown
    : { readonly 'throw this value: return values are ignored': never };

/** The same check at run time, where types cannot see. Without it the message would be marked Processed. */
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
