import type { LaneTraffic, TrafficResponse } from '../../../../shared/operations/responses/index.ts';
import { amount, laneTitle, plural } from '../../../../shared/operations/wording/format.ts';
import { overTime } from '../../../../shared/operations/wording/traffic.ts';
import { useAsk } from '../api.ts';
import { counts, moment } from '../chart/axes.ts';
import { Chart, type ChartSeries } from '../chart/chart.tsx';
import { stacked } from '../chart/shapes.ts';
import { Card, Loaded } from '../parts.tsx';
import { shortName } from '../short-name.ts';
import { headline } from './charts.tsx';
import type { Scope } from './history.ts';

const TITLE = 'Due in the next 24 hours';
const HUES = ['indigo', 'teal', 'pink', 'blue'] as const;
/** The request changes only this often, because it reads the waiting messages themselves. */
const RELOAD_MS = 900_000;

export function Upcoming({ of, now }: { of: Scope; now: string }) {
  const until = new Date(Math.ceil(Date.parse(now) / RELOAD_MS) * RELOAD_MS + 86_400_000).toISOString();
  // The card says when it was counted, because it is often older than the rest of the view.
  const answer = useAsk({ command: 'traffic', ...of, since: 0, until }, { ageless: true });
  return <Loaded answer={answer}>{(data) => <DueChart {...data} />}</Loaded>;
}

function waitingIn(lanes: readonly LaneTraffic[]): number {
  return lanes.reduce((sum, { points }) => sum + (overTime(points).waiting ?? 0), 0);
}

function DueChart(answer: TrafficResponse) {
  const lanes = answer.lanes
    .filter((lane) => waitingIn([lane]) > 0)
    .sort((a, b) => waitingIn([b]) - waitingIn([a]));
  const counted = `Counted on ${moment(Date.parse(answer.now))}.`;
  if (lanes.length === 0)
    return (
      <Card title={TITLE}>
        <p class="empty">
          {answer.more ? 'The count stopped early. Choose one lane.' : 'No waiting message is due by then.'}{' '}
          {counted}
        </p>
      </Card>
    );
  const names = lanes.map(({ lane }) => laneTitle(lane));
  const series = HUES.flatMap((hue, at) =>
    lanes[at] ? seriesOf(shortName(laneTitle(lanes[at].lane), 30, names), hue, [lanes[at]]) : [],
  );
  const others = lanes.slice(HUES.length);
  if (others.length > 0) series.push(seriesOf(plural(others.length, 'other'), 'grey', others));
  return (
    <Chart
      title={TITLE}
      headline={headline(
        amount({ count: waitingIn(lanes), more: answer.more }),
        `${answer.more ? 'before the count stopped' : 'in all'}, with only the next run of each schedule`,
      )}
      period={{ ...answer, releases: [] }}
      unit={counts}
      series={series}
      note={counted}
    />
  );
}

function seriesOf(name: string, hue: ChartSeries['hue'], lanes: readonly LaneTraffic[]): ChartSeries {
  const values = stacked(lanes.map(({ points }) => points.map(({ waiting }) => waiting)));
  return { name, hue, shape: 'bars', values, summary: amount(waitingIn(lanes)) };
}
