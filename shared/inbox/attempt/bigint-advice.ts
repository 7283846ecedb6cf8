/**
 * A handler without a schema gets a large integer as a bigint. TypeORM and axios copy a payload without its `toJSON`, and
 * JavaScript's error then names no field. This adds the field and the remedy to that reason.
 */
import { fieldName } from '../../core/field-name.ts';
import { parseExactly } from '../../message/exact-json.ts';
import { everyMember, type Member, pathOf } from '../../message/numbers.ts';
import { ending } from './aborted.ts';
import type { AttemptFailure } from './causes.ts';
import type { Reading } from './read.ts';
import type { Work } from './work.ts';

const MAX_PATHS = 3;

export function withBigintAdvice(
  failure: AttemptFailure,
  work: Pick<Work<unknown, unknown>, 'bigintPaths'>,
): AttemptFailure {
  // Any other cause has a reason that the handler or Relaybox chose.
  if (failure.cause !== 'error' || !failure.reason.includes('BigInt')) return failure;
  const paths = work.bigintPaths();
  if (paths.length === 0) return failure;
  const advice = `. The integer at ${paths.join(', ')} is too large for a JavaScript number, so it arrived as a bigint. Convert it where you use it, or set largeIntegers: 'string' if you never calculate with it. That turns every such integer into a string`;
  return { ...failure, reason: ending(failure.reason, advice) };
}

/** The first fields of these payloads that become a bigint by default. A key that may be data is hidden. */
export function bigintPathsIn(payloads: readonly string[], reading: Reading<unknown>): string[] {
  if (reading.schema || reading.messages || reading.raw || reading.largeIntegers) return [];
  const paths = payloads.flatMap(bigintsIn).map((member) => pathOf(member, 'payload', fieldName));
  return [...new Set(paths)].slice(0, MAX_PATHS);
}

function bigintsIn(payload: string): Member[] {
  try {
    const members = [...everyMember(parseExactly(payload))];
    return members.filter(({ value }) => typeof value === 'bigint').slice(0, MAX_PATHS);
  } catch {
    // `onFailed` also runs for a payload that is not JSON.
    return [];
  }
}
