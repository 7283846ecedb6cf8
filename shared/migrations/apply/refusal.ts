import { ConfigurationError } from '../../core/errors.ts';

/** An error that ends with SQL for the reader to run. That has the last line to itself, which is never shortened. */
export function withStatement(sentences: readonly (string | false | undefined)[], sql: string): Error {
  return new ConfigurationError(`${sentences.filter(Boolean).join(' ')}\n${sql};`);
}
