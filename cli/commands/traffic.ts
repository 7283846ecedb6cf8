import type { TrafficResponse } from '../../shared/operations/responses/index.ts';
import { unseenNote } from '../../shared/operations/wording/format.ts';
import { TREND_SECONDS } from '../../shared/operations/wording/time-to-clear.ts';
import { earlier, trafficNotes } from '../../shared/operations/wording/traffic.ts';
import type { Cli } from '../command.ts';
import { boxesOf, type FilterOptions, laneFields } from '../filters.ts';
import { type TargetOptions, time } from '../options.ts';
import type { Report } from '../output.ts';
import type { Target } from '../target.ts';
import { clearingLines, lanesText, releaseLines, silentLines, stepsText, title } from './traffic-text.ts';

type TrafficOptions = TargetOptions & FilterOptions;
type Ask = (period: Pick<FilterOptions, 'since' | 'until'>) => Promise<TrafficResponse>;

export function addTraffic(program: Cli): void {
  program
    .command('traffic')
    .description("Shows each lane's throughput, failures, backlog and times. Name a lane to see each step.")
    .notes(
      'A dash means that a figure was not measured. The newest step is only partly counted.',
      "Schedules count by their runs. In the future, that is only each schedule's next run.",
      'A failure counts only if the message became Failed. The metric Retried counts the others.',
    )
    .examples('--since 7d', '--type payment.requested --since 3h', '--since 2027-03-01T18:00Z')
    .withLane()
    .option('--outbox', 'only the outbox')
    .option('--inbox', 'only the inbox')
    .option('--since <time>', 'the start (ISO 8601, or a duration like 2h; default: a day ago)', time)
    .option(
      '--until <time>',
      'the end; the future shows what will be due (default: now, or a day after a start that is not past)',
      time,
    )
    .onTarget(traffic);
}

async function traffic(target: Target, options: TrafficOptions): Promise<Report> {
  const boxes = boxesOf(options);
  const lanes = { ...laneFields(options), box: boxes.length === 1 ? boxes[0] : undefined };
  const ask = ({ since, until }: Parameters<Ask>[0]) =>
    target.ask({ command: 'traffic', ...lanes, since, until });
  const answer = await ask(options);
  if (options.json) return { answer, text: '' };
  const byStep = (options.type ?? options.destination) !== undefined && answer.lanes.length === 1;
  const paragraphs = [
    [title(answer)],
    byStep ? [stepsText(answer)] : await overview(answer, ask),
    hasBacklogNow(answer) ? clearingLines(await ask({ since: TREND_SECONDS })) : [],
    byStep ? [] : releaseLines(answer),
    [...trafficNotes(answer), unseenNote(answer)],
  ];
  const texts = paragraphs.map((lines) => lines.filter(Boolean).join('\n'));
  return { answer, text: texts.filter(Boolean).join('\n\n') };
}

async function overview(answer: TrafficResponse, ask: Ask): Promise<string[]> {
  const hasPast =
    answer.recorded !== null && Date.parse(answer.now) - Date.parse(answer.since) > answer.stepSeconds * 1000;
  const before = hasPast ? await ask(earlier(answer)) : undefined;
  const text =
    answer.lanes.length > 0 ? lanesText(answer, before) : 'No messages were counted in this period.';
  return [text, ...(before ? silentLines(answer, before) : [])];
}

function hasBacklogNow({ until, now, lanes }: TrafficResponse): boolean {
  return until >= now && lanes.some(({ points }) => points.some(({ backlog }) => backlog));
}
