import type { LaneName } from '../../../../shared/operations/responses/index.ts';
import { earlier, type Figures, overTime } from '../../../../shared/operations/wording/traffic.ts';
import { nameOf } from '../lane-state.tsx';
import { Card, Name, Table, useFirst } from '../parts.tsx';
import { href, type Params } from '../route.ts';
import { countText, timeText } from './charts.tsx';
import { type History, lanesIn, trendOf } from './history.ts';
import { Spark } from './spark.tsx';

type LaneFigures = Figures & { readonly lane: LaneName };

export function LaneTable({ history, params }: { history: History; params: Params }) {
  const inbox = params.box !== 'outbox';
  const rank = (lane: Figures): number => (inbox ? lane.runMs : lane.processed) ?? 0;
  const lanes = lanesIn(history).map((lane) => ({
    lane,
    ...overTime(trendOf(history, lane).current.points),
  }));
  const [shown, toggle] = useFirst(
    lanes.toSorted((a, b) => rank(b) - rank(a)),
    20,
  );
  const columns = {
    [inbox ? 'Message type' : 'Destination']: ({ lane }: LaneFigures) => (
      <a href={href('traffic', { ...params, ...lane })}>
        <Name text={nameOf(lane)} />
      </a>
    ),
    [inbox ? 'Handled' : 'Published']: ({ lane }: LaneFigures) => (
      <Spark figure="processed" {...trendOf(history, lane)} />
    ),
    Failed: ({ failed }: LaneFigures) => <span class={failed ? 'failed' : 'muted'}>{countText(failed)}</span>,
    Wait: ({ waitMs }: LaneFigures) => timeText(waitMs),
    ...(inbox && {
      'Time in the handler': ({ lane }: LaneFigures) => <Spark figure="runMs" {...trendOf(history, lane)} />,
    }),
  };
  const note = Boolean(history.before?.lanes.length) && (
    <span class="muted">Changes are against the {earlier(history.current).name}</span>
  );
  return (
    <Card
      title={inbox ? 'Message types, slowest first' : 'Destinations, busiest first'}
      actions={[note, toggle]}
    >
      <Table kind="trends" items={shown} keyOf={({ lane }) => JSON.stringify(lane)} columns={columns} />
    </Card>
  );
}
