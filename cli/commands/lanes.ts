import {
  duration as age,
  amount,
  laneFlags,
  oneLine,
  plural,
  rateText,
  similarNote,
  unseenNote,
} from '../../shared/operations/format.ts';
import { isWorthListing, missingWorker } from '../../shared/operations/lane-state.ts';
import type { LaneStatus, StatusResponse } from '../../shared/operations/responses.ts';
import { waitsText } from '../../shared/operations/waits.ts';
import type { Cli } from '../command.ts';
import { emptiness, type LaneOptions, laneFields, NOT_EMPTY } from '../filters.ts';
import { duration, type TargetOptions } from '../options.ts';
import { laneText, table, withNote } from '../output.ts';
import type { Target } from '../target.ts';

type Options = TargetOptions & LaneOptions;

/** Types without a handler that the table shows. `--json` has more. */
const MAX_UNKNOWN = 20;

export function addLanes(program: Cli): void {
  program
    .command('status')
    .description('Counts the due, waiting, parked and Failed messages in each lane.')
    .examples('--function orders-maintain')
    .onTarget(status);

  program
    .command('pause')
    .description('Pauses a lane. Work in progress is allowed to finish, and no messages are lost.')
    .examples('--destination orders --reason "partner is migrating" --for 2h')
    .withLane()
    .requiredOption('--reason <text>', 'the reason, which other operators will see (required)')
    .withAuthor()
    .option('--for <duration>', 'resume automatically after this duration (such as 30m, 2h or 1d)', duration)
    .option('--force', 'pause a lane that has no relay or inbox handler yet, without warnings')
    .onTarget(pause);

  program
    .command('resume')
    .description('Resumes a paused lane. If a type is not paused but throttled, ends its hold.')
    .examples('--destination orders')
    .withLane()
    .withAuthor()
    .onTarget(resume);
}

async function status(target: Target) {
  const answer = await target.ask({ command: 'status' });
  // `waits` only serves the text. A field of `--json` could never change again.
  const lanes = answer.lanes.map(({ waits, ...lane }) => lane);
  return { answer: { ...answer, lanes }, text: withNote(statusText(answer), unseenNote(answer)) };
}

async function pause(target: Target, options: Options & { reason: string; for?: number; force?: boolean }) {
  const { reason, for: seconds, force } = options;
  const answer = await target.ask({ command: 'pause', ...laneFields(options), reason, seconds, force });
  const { empty, hint } = await emptiness(target, options);
  const until = answer.pause?.until ?? 'you resume it';
  const text = `${oneLine(laneText(answer.lane))} is paused until ${until}`;
  const undo = `To undo this pause, run: relaybox resume ${laneFlags(answer.lane)}`;
  // Only a warning: a script may pause orders2 before its first message, while orders is in use.
  const warning = answer.similar ? `\n${similarNote(answer)}\n${undo}` : hint;
  return { answer: { ...answer, empty }, text: text + warning };
}

async function resume(target: Target, options: Options) {
  const answer = await target.ask({ command: 'resume', ...laneFields(options) });
  const { empty, hint } = answer.changed ? NOT_EMPTY : await emptiness(target, options);
  const outcome = answer.changed ? 'was resumed' : 'was not paused';
  const text = `${oneLine(laneText(answer.lane))} ${outcome}`;
  const warning = answer.similar ? `\n${similarNote(answer)}` : hint;
  return { answer: { ...answer, empty }, text: text + warning };
}

function statusText({ lanes: all, more }: StatusResponse): string {
  const lanes = all.filter(isWorthListing);
  if (lanes.length === 0) return 'Nothing is due, waiting, parked or Failed.';
  const hidden = lanes.filter(({ known }) => !known).slice(MAX_UNKNOWN);
  const text = table(
    lanes.filter((lane) => !hidden.includes(lane)),
    {
      LANE: ({ lane }) => oneLine(laneText(lane), 80),
      STATE: ({ state }) => state,
      DUE: ({ due }) => amount(due),
      OLDEST: ({ oldestDueSeconds }) => age(oldestDueSeconds),
      WAITING: ({ waiting }) => amount(waiting),
      PARKED: ({ parked }) => amount(parked),
      LEASED: ({ leased }) => amount(leased),
      FAILED: ({ failed }) => amount(failed),
      'BLOCKED KEYS': ({ blockedKeys }) => amount(blockedKeys),
      NOTE: (lane) => oneLine(note(lane), lane.waits ? 140 : 80),
    },
  );
  if (hidden.length === 0) return more ? `${text}\nSome lanes are not shown.` : text;
  return `${text}\nNot shown: ${plural({ count: hidden.length, more }, 'more type')} without a handler. To list messages that have no handler, run: relaybox list --state pending --unhandled`;
}

function note(status: LaneStatus): string {
  const { known, pause, breaker, throttled, rate, leasedBuckets, recentlyProcessed, waits } = status;
  if (pause)
    return `by ${pause.by ?? '?'}${pause.until ? ` until ${pause.until}` : ''}: ${pause.reason ?? ''}`;
  if (breaker) return `${plural(breaker.failures, 'failure')}: ${breaker.lastError ?? ''}`;
  if (throttled) return `until ${throttled.until}: ${throttled.reason ?? ''}`;
  const missing = missingWorker(status);
  const planned = waits && `${waitsText(waits)}, next at ${waits.nextAt}`;
  if (missing) return `no ${missing}${known ? '' : ' yet'}${planned ? `; ${planned}` : ''}`;
  return [
    recentlyProcessed?.count && `${amount(recentlyProcessed)} processed in 5 min`,
    rate && `rate ${rateText(rate)}, ${amount(rate.used)} used`,
    leasedBuckets > 0 && `relays hold ${plural(leasedBuckets, 'bucket')}`,
    planned,
  ]
    .filter(Boolean)
    .join('; ');
}
