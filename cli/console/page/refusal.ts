/** Refusals are worded for the terminal. Advice that names a flag is their last sentence. */

/** A whole command in quotes is for the terminal anyway, so it stays. */
const ADVICE = /(?<=[.?]) [^.?"]* (--[a-z-]+)[^.?"]*\.?$/;

export function withoutFlag(refusal: string): string {
  return refusal.replace(ADVICE, '');
}

/** The flag that the refusal advises, if any. */
export function flagIn(refusal: string): string | undefined {
  return ADVICE.exec(refusal)?.[1];
}
