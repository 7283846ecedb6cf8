/** What a change has done, in words. */
import type { Changed, Refused } from '../../../shared/operations/responses/index.ts';
import { amount, plural } from '../../../shared/operations/wording/format.ts';
import { afterTheEnd } from '../../../shared/operations/wording/schedules.ts';
import type { About } from '../server.ts';
import { withLocalTimes } from './local-time.ts';
import { withoutFlag } from './refusal.ts';

export const DONE = { requeue: 'Requeued', discard: 'Discarded' } as const;

/** The refusals that a command meets if it has already had its effect. */
const ALREADY_DONE = {
  requeue: /^The message (?:is not Failed|has already been (?:published|handled))\./,
  discard: /^The message has already been discarded\./,
};

const BY_SWEEP = 'Processing starts at the next sweep, usually within a minute.';
const MAX_REASONS = 5;

interface Outcome {
  readonly changed: readonly Changed[];
  readonly refused: readonly Refused[];
  readonly remaining: number;
  readonly stoppages: Iterable<string>;
}

/** @param unanswered the ids of the changes that got no answer, and may have been applied all the same */
export function summary(
  command: keyof typeof DONE,
  { changed, refused, remaining, stoppages }: Outcome,
  about: About,
  unanswered: ReadonlySet<string> = new Set(),
): string {
  const unchanged = refused.filter(
    ({ id, reason }) => !(unanswered.has(id) && ALREADY_DONE[command].test(reason)),
  );
  const checked = refused.length - unchanged.length;
  const exception = unanswered.size > 0 ? ', unless a request without an answer has changed them' : '';
  const ended = command === 'discard' ? changed.filter(({ schedule }) => schedule).length : 0;
  const messages = changed.length + checked - ended;
  const sentences = [
    (messages > 0 || ended === 0) && `${DONE[command]} ${plural(messages, 'message')}.`,
    ended > 0 && `Ended ${plural(ended, 'schedule')}. ${afterTheEnd(changed)}`,
    changed[0]?.newId && `Its new id is ${changed[0].newId}.`,
    checked > 0 &&
      `For ${amount(checked)} of them, an answer was lost, and a later check found the change made.`,
    remaining > 0 && `The operation stopped early, so the remaining messages are unchanged${exception}.`,
    reasonsOf(unchanged),
    command === 'requeue' && whenTheyRun(changed, about, [...stoppages]),
  ];
  return sentences.filter(Boolean).join(' ');
}

/** Each reason with its count, the most frequent first. */
export function reasonsOf(refused: readonly Refused[]): string {
  const byReason = [...Map.groupBy(refused, ({ reason }) => reason)].sort(
    ([, a], [, b]) => b.length - a.length,
  );
  const sentences = byReason
    .slice(0, MAX_REASONS)
    .map(([reason, { length }]) => `${amount(length)} left unchanged: ${withoutFlag(reason)}`);
  const others = byReason.slice(MAX_REASONS).flatMap(([, some]) => some);
  if (others.length > 0) sentences.push(`${amount(others.length)} left unchanged for other reasons.`);
  return sentences.join(' ');
}

/** Names what holds the messages up, such as a pause. Only the maintain function can wake a worker for the others. */
export function whenTheyRun(
  changed: readonly Changed[],
  { kind }: About,
  stoppages: readonly string[] = [],
): string {
  if (changed.length === 0) return '';
  const causes = new Set(changed.flatMap(({ heldUp }) => heldUp ?? []));
  if (causes.size > 0) return withLocalTimes([...causes].join(' '));
  if (stoppages.length > 0) return stoppages.slice(0, MAX_REASONS).join(' ');
  return kind === 'database' ? BY_SWEEP : '';
}
