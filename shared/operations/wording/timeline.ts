/** Where a trace's time went. It runs in the browser too: import nothing from Node. */
import type { TracedMessage } from '../responses/index.ts';
import { laneLabel, millis, oneLine } from './format.ts';

export const spanNames = {
  queued: 'in the broker',
  delayed: 'delayed',
  failing: 'failing and retrying',
  waiting: 'waiting',
  running: 'in its handler',
  /** No times were recorded for this part, as before a replay, or by a worker of an earlier release. */
  untold: 'not broken down',
} as const;

/** A part of a message's life, in milliseconds since 1970. */
export interface Span {
  readonly kind: keyof typeof spanNames;
  readonly from: number;
  readonly to: number;
}

/** A message's life, in order. One that has not ended lasts until `now`. */
export function spansOf(message: TracedMessage, all: readonly TracedMessage[], now: number): Span[] {
  const sent = all.find(({ lane, id }) => lane.box === 'outbox' && id === message.externalMessageId);
  const end = message.endedAt === null ? now : Date.parse(message.endedAt);
  let from = Date.parse(message.createdAt);
  const spans: Span[] = sent?.endedAt ? [{ kind: 'queued', from: Date.parse(sent.endedAt), to: from }] : [];
  for (const { kind, until } of phasesOf(message)) {
    // Another program's clock may have written the time of creation.
    const to = Math.max(from, until ? Math.min(Date.parse(until), end) : end);
    spans.push({ kind, from, to });
    from = to;
  }
  return spans.filter((span) => span.to > span.from);
}

/** The last phase lasts until the message's end. */
function phasesOf(message: TracedMessage): { kind: Span['kind']; until?: string }[] {
  const { place, startedAt, dueAt = apparentDue(message) } = message;
  if (place === 'failed') return [{ kind: 'failing' }];
  if (!dueAt)
    return startedAt ? [{ kind: 'untold', until: startedAt }, { kind: 'running' }] : [{ kind: 'untold' }];
  const beforeDue = { kind: whyNotDue(message), until: dueAt };
  if (startedAt) return [beforeDue, { kind: 'waiting', until: startedAt }, { kind: 'running' }];
  return [beforeDue, { kind: place === 'leased' ? 'untold' : 'waiting' }];
}

/** The due time that an unfinished or archived row still shows. A requeue leaves an error, but no such time. */
function apparentDue(message: TracedMessage): string | undefined {
  const { endedAt, archived, nextAttemptAt, lastError, replayed, createdAt } = message;
  if (endedAt !== null && !archived) return undefined;
  return nextAttemptAt ?? (lastError || replayed ? undefined : createdAt);
}

function whyNotDue({ replayed, retryCount }: TracedMessage): Span['kind'] {
  if (replayed) return 'untold';
  return retryCount > 0 ? 'failing' : 'delayed';
}

/** `3.4 s in its handler`. */
export function spanText({ kind, from, to }: Span): string {
  return `${millis(to - from)} ${spanNames[kind]}`;
}

/** `The longest step: invoice.create, 3.4 s in its handler.` A delay that the application asked for does not count. */
export function longestStep(messages: readonly TracedMessage[], now: number): string {
  const [longest, second] = messages
    .flatMap((message) => spansOf(message, messages, now).map((span) => ({ ...span, lane: message.lane })))
    .filter(({ kind }) => kind !== 'delayed')
    .sort((a, b) => b.to - b.from - (a.to - a.from));
  if (!longest || !second || longest.kind === 'untold') return '';
  return `The longest step: ${oneLine(laneLabel(longest.lane), 60)}, ${spanText(longest)}.`;
}
