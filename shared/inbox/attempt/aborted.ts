/**
 * Names the error that aborted an attempt's transaction, where the handler has caught it and failed in another way.
 *
 * The caught error does not decide the message's fate. A caught deadlock is not retried at once, and `isUnavailable`
 * does not see it.
 */
import { errorText } from '../../core/error-text.ts';
import { withWrapped } from '../../core/first-error.ts';
import { characters, storable } from '../../core/text.ts';
import type { AttemptFailure } from './causes.ts';
import type { ClassifyOptions } from './classify.ts';

const MAX_CHARACTERS = 4_000;
const FIRST_ERROR_CHARACTERS = 1_000;

/** @param thrown what the handler threw, if that is the failure */
export function withFirstError(
  failure: AttemptFailure,
  first: Error | undefined,
  { keepQueryValues = false }: ClassifyOptions,
  thrown?: unknown,
): AttemptFailure {
  if (first === undefined || standsFor(thrown, first)) return failure;
  const text = storable(errorText(first, { keepQueryValues }), FIRST_ERROR_CHARACTERS);
  if (failure.reason.includes(text)) return failure;
  // The handler chose the whole of this reason. Its `onFailed` may compare it, or send it to a customer.
  if (failure.cause === 'rejected')
    return { ...failure, stack: ending(failure.stack ?? '', `\nThe transaction was aborted by ${text}`) };
  return { ...failure, reason: ending(failure.reason, ` ← ${text}`) };
}

/** True if `thrown` is that error, an ORM's form of it, or an error that quotes it. */
function standsFor(thrown: unknown, first: Error): boolean {
  try {
    const messages = withWrapped(thrown).flatMap(({ message, originalMessage }) => [
      message,
      originalMessage,
    ]);
    return [thrown, ...messages].some((text) => typeof text === 'string' && text.includes(first.message));
  } catch {
    // A thrown value may have getters that throw.
    return false;
  }
}

/** Appends to a reason or a stack, and cuts that where the end would not fit. */
export function ending(text: string, end: string): string {
  return storable(text, MAX_CHARACTERS - characters(end)) + end;
}
