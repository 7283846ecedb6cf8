/** The page of a schedule. It keeps its address through all its runs. */
import type { ShownMessage } from '../../../shared/operations/responses/index.ts';
import { laneTitle, oneLine, shortId } from '../../../shared/operations/wording/format.ts';
import { timeOf } from '../../../shared/operations/wording/found.ts';
import {
  canRunNow,
  FIX_SCHEDULE,
  givenKey,
  nextRun,
  placeOf,
  runLane,
} from '../../../shared/operations/wording/schedules.ts';
import { EraseDialog, RunNowDialog } from './actions.tsx';
import { DecideDialog } from './decide.tsx';
import { withSpacesShown } from './exact-value.ts';
import { recountOfMessage } from './left.ts';
import { Contents, HeadersCard } from './message-cards.tsx';
import { StateBadge, tenantLink } from './messages/rows.tsx';
import { Act, Card, Copy, capital, Facts, Heading, Time } from './parts.tsx';
import { PausedRuns } from './paused-runs.tsx';
import { href } from './route.ts';

export function Schedule(schedule: ShownMessage) {
  const { id, situation, endedAt, erasedAt } = schedule;
  const key = givenKey(schedule);
  const title = oneLine(
    `${laneTitle(schedule.lane)}${key === undefined ? '' : ` for ${withSpacesShown(key)}`}`,
  );
  const ending = (
    <DecideDialog
      command="discard"
      select={{ ids: [id], box: 'inbox' }}
      recount={recountOfMessage(schedule)}
      shown={[schedule]}
    >
      {title}
    </DecideDialog>
  );
  return (
    <>
      <Heading
        title={title}
        note={
          <>
            <StateBadge {...schedule} /> {situation !== schedule.place && capital(oneLine(situation))}
          </>
        }
      >
        <a class="button" href={href('trace', { id })}>
          Follow this message
        </a>
        {canRunNow(schedule) && (
          <Act dialog={<RunNowDialog message={schedule} subject={title} />}>Run now</Act>
        )}
        {endedAt === null && (
          <Act kind="danger" dialog={ending}>
            End schedule
          </Act>
        )}
        {endedAt !== null && !erasedAt && (
          <Act kind="danger" dialog={<EraseDialog message={schedule} />}>
            Erase
          </Act>
        )}
      </Heading>
      <PausedRuns among={[schedule]} />
      <div class="columns">
        <div>
          {placeOf(schedule) === 'broken' && (
            <Card title="How to repair it">
              <p class="note">{FIX_SCHEDULE}</p>
            </Card>
          )}
          <Contents {...schedule} />
          <Runs {...schedule} />
        </div>
        <div>
          <About {...schedule} />
          <HeadersCard {...schedule} />
        </div>
      </div>
    </>
  );
}

function About(schedule: ShownMessage) {
  const { id, lane, correlationId, createdAt, endedAt } = schedule;
  const key = givenKey(schedule);
  const time = (at: string | null) => at && <Time at={at} />;
  const values = {
    'Next run': time(nextRun(schedule)),
    Type: <a href={href('messages', runLane(lane))}>{oneLine(laneTitle(runLane(lane)))}</a>,
    Tenant: tenantLink(schedule, 'pending'),
    'Job key': key && withSpacesShown(key),
    'Correlation id': correlationId && (
      <a href={href('messages', { box: 'inbox', correlationId })}>
        {oneLine(withSpacesShown(correlationId))}
      </a>
    ),
    Id: <code>{id}</code>,
    Saved: time(createdAt),
    Ended: time(endedAt),
  };
  return (
    <Card title="Details" actions={<Copy text={id} what="id" />}>
      <Facts values={values} />
      {endedAt === null && <p class="note">Ending this schedule removes none of its runs.</p>}
    </Card>
  );
}

function Runs(schedule: ShownMessage) {
  const { lane, runs = [] } = schedule;
  const all = href('messages', { ...runLane(lane), partitionKey: givenKey(schedule), state: 'processed' });
  return (
    <Card title="Latest runs" actions={<a href={all}>All handled runs</a>}>
      {runs.length === 0 && <p class="empty">No run is stored for it.</p>}
      <ol class="rows queue">
        {runs.map((run) => (
          <li key={run.id}>
            <div>
              <a href={href('message', { id: run.id })}>
                <Time at={timeOf(run)} />
              </a>{' '}
              <code class="muted">{shortId(run.id)}</code>
            </div>
            <StateBadge {...run} />
          </li>
        ))}
      </ol>
    </Card>
  );
}
