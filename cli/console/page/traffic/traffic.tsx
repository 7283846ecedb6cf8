import type { TrafficResponse, Unseen } from '../../../../shared/operations/responses/index.ts';
import { oneLine, typeTitle, unseenNote } from '../../../../shared/operations/wording/format.ts';
import { uncountedMs } from '../../../../shared/operations/wording/traffic.ts';
import { moment } from '../chart/axes.ts';
import { nameOf } from '../lane-state.tsx';
import { Alert, Badge, capital, Heading, Loaded, Tabs, useFirst } from '../parts.tsx';
import { href, laneIn, type Params } from '../route.ts';
import { Backlog, Failures, MeanTime, Throughput } from './charts.tsx';
import { type History, lanesIn, notesOf, type Scope, trendOf, useForecasts, useHistory } from './history.ts';
import { LaneTable } from './lanes.tsx';
import { PeriodForm } from './period-form.tsx';
import { Upcoming } from './upcoming.tsx';

const PERIODS = [
  { period: '1h', text: '1 hour', seconds: 3600 },
  { period: '1d', text: '24 hours', seconds: 86_400 },
  { period: '7d', text: '7 days', seconds: 7 * 86_400 },
  { period: '30d', text: '30 days', seconds: 30 * 86_400 },
] as const;

export function Traffic({ params }: { params: Params }) {
  const { since, until } = params;
  // The address leaves out the default consumer.
  const consumer = params.messageType && (params.consumer ?? '');
  const scope: Scope = { ...laneIn(params), consumer, box: params.box === 'outbox' ? 'outbox' : 'inbox' };
  const chosen = PERIODS.find(({ period }) => period === params.period) ?? PERIODS[1];
  const answer = useHistory({ ...scope, since: since ?? chosen.seconds, until });
  const name = laneNameOf(scope);
  const boxes = ['inbox', 'outbox'].map((box) => ({
    text: capital(box),
    to: href('traffic', { box, period: params.period, since, until }),
    current: box === scope.box && !name,
  }));
  const periods = PERIODS.map(({ period, text }) => ({
    text,
    to: href('traffic', { ...scope, period }),
    current: period === chosen.period && !since,
  }));
  return (
    <>
      <Heading title={`Traffic of ${name || `the ${scope.box}`}`} note={periodText(answer.data?.current)}>
        <Tabs label="Box" tabs={boxes} />
        <Tabs label="Period" tabs={periods} />
      </Heading>
      <PeriodForm scope={scope} params={params} />
      <Loaded answer={answer}>{(history) => <Body history={history} scope={scope} params={params} />}</Loaded>
    </>
  );
}

/** Empty for a whole box. */
function laneNameOf({ destination, consumer, messageType }: Scope): string {
  return oneLine([destination, consumer, typeTitle(messageType ?? '')].filter(Boolean).join('/'));
}

function periodText(answer: TrafficResponse | undefined): string {
  if (!answer) return 'Times are local.';
  const untilMs = Math.min(Date.parse(answer.until), Date.parse(answer.now));
  const hint = answer.lanes.length > 0 ? ' Click in a chart to look closer.' : '';
  return `${moment(Date.parse(answer.since))} to ${moment(untilMs)}.${hint}`;
}

function Body({ history, scope, params }: { history: History; scope: Scope; params: Params }) {
  const { current } = history;
  const trend = trendOf(history, scope);
  const inbox = scope.box === 'inbox';
  const seen = lanesIn(history).length > 0;
  return (
    <>
      {current.warnings?.map((warning) => (
        <Alert text={warning} />
      ))}
      {seen && !params.until && <Forecasts scope={scope} />}
      {seen ? (
        <div class="charts">
          <Throughput {...trend} />
          <Failures {...trend} />
          <MeanTime figure={inbox ? 'runMs' : 'waitMs'} {...trend} />
          <Backlog {...trend} />
        </div>
      ) : (
        <p class="card empty">
          {uncountedMs(current) > 0
            ? 'No traffic has been counted in this period so far.'
            : 'No traffic was recorded in this period.'}
        </p>
      )}
      <Releases {...current} />
      <Notes {...current} />
      {seen && !laneNameOf(scope) && <LaneTable history={history} params={params} />}
      <div class="charts">
        {seen && inbox && <MeanTime figure="waitMs" {...trend} />}
        <Upcoming of={scope} now={current.now} />
      </div>
    </>
  );
}

function Forecasts({ scope }: { scope: Scope }) {
  const forecasts = useForecasts(scope);
  if (forecasts.length === 0) return null;
  return (
    <ul class="card rows">
      {forecasts.map(({ lane, text }) => (
        <li>
          <Badge of="due">Backlog</Badge>
          <p>
            <span class="strong">{nameOf(lane)}:</span> {text}
          </p>
        </li>
      ))}
    </ul>
  );
}

function Releases({ releases }: TrafficResponse) {
  const [latest, toggle] = useFirst(releases.toReversed(), 6);
  if (releases.length === 0) return null;
  return (
    <div class="heading">
      <ul class="legend releases" aria-label="Releases">
        {latest.toReversed().map(({ at, name }) => (
          <li class="key release">
            Release <strong>{oneLine(name, 60)}</strong> on {moment(Date.parse(at))}
          </li>
        ))}
      </ul>
      {toggle}
    </div>
  );
}

function Notes(answer: TrafficResponse & Unseen) {
  const text = [notesOf(answer), unseenNote(answer)].join(' ').trim();
  return text ? <p class="muted">{text}</p> : null;
}
