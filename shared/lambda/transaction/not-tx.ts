import { MessageRefused } from '../../core/errors.ts';

/** Refuses a transaction as the first argument. An unbound box takes one there, so the two are easy to confuse. */
export function notTx<Given>(given: Given, rightCall: string): Given {
  const { query, messageType } = Object(given);
  if (typeof query !== 'function' || messageType !== undefined) return given;
  const error = new MessageRefused(
    'tx',
    'omitted (this call already runs in your transaction)',
    'the first argument',
  );
  error.message = `Call ${rightCall} without tx. It already runs in your transaction.`;
  // The stack begins with the message.
  Error.captureStackTrace(error);
  throw error;
}
