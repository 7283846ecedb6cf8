/** What a discard has left, in words. It runs in the browser too: import nothing from Node. */
import { ANY_STATE, type Left, type Leftover } from '../responses/index.ts';
import { plural } from './format.ts';

export const NOTHING_MATCHES =
  'Nothing matches. Unless you have discarded it already, check the spelling, the filters and the schema.';

const NONE_LEFT =
  'No pending or Failed message matches any more. Messages that are still in a queue can arrive later.';
const INCOMPLETE = 'The search for what is left did not finish, so more may match.';

const NOUNS: Record<Leftover['kind'], string> = {
  running: 'running message',
  pending: 'pending message',
  schedule: 'schedule',
  failed: 'Failed message',
};

/** `The filters still match 1 running message in the inbox and 2 Failed messages in the outbox.` It can be empty. */
export function leftNote(
  { found, isComplete }: Left,
  state: string | undefined,
  lead = 'The filters still match',
): string {
  if (found.length === 0 && isComplete) return state === ANY_STATE ? NONE_LEFT : '';
  const parts = found.map(({ box, kind, count }) => `${plural(count, NOUNS[kind])} in the ${box}`);
  const matches = parts.length > 0 && `${lead} ${new Intl.ListFormat('en-GB').format(parts)}.`;
  return [matches, !isComplete && INCOMPLETE].filter(Boolean).join(' ');
}
