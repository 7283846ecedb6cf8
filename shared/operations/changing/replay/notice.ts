import type { Operations } from '../../port/port.ts';
import type { ReplayQuery } from '../../port/replays.ts';
import { withUnseen } from '../../reading/consumers.ts';
import { demand } from '../../requests/requests.ts';
import type { Box, Changed, Count, ReplayNotice } from '../../responses/index.ts';
import { plural } from '../../wording/format.ts';
import type { Page } from './pages.ts';
import { reachWarnings } from './reach.ts';

/** No index finds a key's finished messages, so the search for later ones reads history. This keeps it in proportion. */
export const searchRows = (messages: number): number => 100_000 + 10 * messages;

const EFFECTS: Readonly<Record<Box, readonly string[]>> = {
  inbox: [
    'The handlers run again, so their writes and their follow-up messages happen again, unless they check message.replay. A follow-up message is dropped if it has the same id as the first time.',
    'If a replayed message fails on every attempt, it becomes Failed like a new one: onFailed runs, and the message can block its key.',
  ],
  outbox: [
    'The messages are published again with the same ids. A receiving inbox drops what it has already seen, so this serves a lost queue or a new subscriber. Other receivers repeat their writes and follow-up messages, and so does an inbox whose retention has removed the message.',
  ],
};

const PAUSE_FIRST =
  'If new messages are arriving for these keys, pause the lanes first, then replay, and then resume. Otherwise a replayed message can overwrite the result of a new one.';

const NOTHING: Readonly<Record<Box, string>> = {
  inbox: 'Retention may have deleted them, and an sqsConsumer stores none.',
  outbox: 'Retention or the afterSuccess option may have deleted or archived them.',
};

/** What an operator must know before a replay. `changed` is its first page. */
export async function noticeOf(
  store: Operations,
  page: Page,
  changed: readonly Changed[],
): Promise<ReplayNotice> {
  const [warnings, keysWithLater] = [[] as string[], { count: 0, more: false }];
  let messages = 0;
  let keyed = false;
  for (const query of page.queries) {
    const found = await survey(store, query);
    messages += found.messages;
    keyed ||= found.keyed;
    keysWithLater.count += found.later.count;
    keysWithLater.more ||= found.later.more;
    if (found.messages > 0) warnings.push(...EFFECTS[query.box]);
    else if (!query.ids) warnings.push(await whyNothing(store, query));
  }
  if (keysWithLater.count > 0 || keysWithLater.more) warnings.push(laterText(keysWithLater));
  for (const query of page.queries) warnings.push(...(await reachWarnings(store, query)));
  const holdUps = new Set(changed.flatMap(({ heldUp }) => heldUp ?? []));
  if (keyed && !page.isPaused()) warnings.unshift(PAUSE_FIRST);
  return { messages, keysWithLater, warnings: [...warnings, ...holdUps] };
}

async function survey({ replays }: Operations, query: ReplayQuery) {
  const [selected] = await replays.count(query);
  const [messages, start] = [selected?.number('messages') ?? 0, selected?.textOrNull('start')];
  if (!selected || !start) return { messages, keyed: false, later: { count: 0, more: false } };
  const rows = searchRows(messages);
  const [found] = await replays.keysWithLater(query, start, rows);
  const count = found?.number('keys') ?? 0;
  return {
    messages,
    keyed: true,
    later: { count, more: count < selected.number('keys') && found?.number('seen') === rows },
  };
}

function laterText(keys: Count): string {
  const some = keys.count === 0 ? 'Some keys may have' : plural(keys, 'key has', 'keys have');
  const found = `${some} later messages that are not selected.`;
  const stopped = keys.more ? ' The search for them stopped early.' : '';
  return `${found}${stopped} Those that have finished do not run again, so a replayed message can overwrite their results.`;
}

async function whyNothing(store: Operations, { box, consumer, since, until }: ReplayQuery): Promise<string> {
  if (since !== undefined && since > until)
    return `The time range is empty: it starts at ${since} and ends at ${until}. Check the order of the times, and their time zone.`;
  const { sqsConsumers } = await withUnseen(store, Promise.resolve({}));
  demand(
    !consumer || !sqsConsumers?.includes(consumer),
    `The consumer "${consumer}" is an sqsConsumer, which stores no messages, so there is nothing to replay. Have the sender send them again with new ids.`,
  );
  return `No Processed message matches. Check the names, and the time range, which applies to when a message finished. ${NOTHING[box]} For Failed messages, use "relaybox requeue".`;
}
