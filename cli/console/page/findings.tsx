import type { Action, Finding, LaneStatus } from '../../../shared/operations/responses/index.ts';
import { oneLine } from '../../../shared/operations/wording/format.ts';
import { isScheduleLane } from '../../../shared/operations/wording/schedules.ts';
import { isAboutRetries, mostUrgentFirst } from '../../../shared/operations/wording/urgency.ts';
import { nameOf } from './lane-state.tsx';
import { withLocalTimes } from './local-time.ts';
import { Act, Badge, Card, Pattern, useFirst } from './parts.tsx';
import { pauseOf, ResumeDialog } from './pause-dialogs.tsx';
import { href } from './route.ts';

/** The overview's list of what is wrong. */
export function Findings({
  findings,
  lanes,
}: {
  findings: readonly Finding[];
  lanes: readonly LaneStatus[];
}) {
  const [shown, toggle] = useFirst(mostUrgentFirst(findings.map(toRetrying)), 7);
  return (
    <Card title="What is wrong" actions={toggle}>
      <ul class="rows findings">
        {shown.map(({ check, severity, what, action }) => (
          <li key={identityOf(check, action)}>
            <Badge of={severity} />
            <div>
              <p class="strong">
                <Pattern text={withLocalTimes(what)} />
              </p>
              {action && <p class="muted">{oneLine(withoutCommands(action.advice))}</p>}
            </div>
            {action ? (
              <NextStep {...action} lanes={lanes} />
            ) : (
              <a class="button" href={href('check', { id: check })} aria-label={`How to fix: ${check}`}>
                How to fix
              </a>
            )}
          </li>
        ))}
      </ul>
    </Card>
  );
}

/** Leads to the failing messages alone. The action itself names `waiting`, which includes the scheduled ones. */
function toRetrying(finding: Finding): Finding {
  const { action } = finding;
  return action && isAboutRetries(finding)
    ? { ...finding, action: { ...action, state: 'retrying' } }
    : finding;
}

/** Advice names a flag or a command only in a sentence of its own. Here, the button takes that sentence's place. */
function withoutCommands(advice: string): string {
  const sentences = advice.split(/(?<=\.) /);
  return sentences.filter((sentence) => !/ --[a-z]|"relaybox /.test(sentence)).join(' ');
}

/** What a finding's button leads to. Its words are left out, because they hold counts and times. */
function identityOf(check: string, action: Action | undefined): string {
  return JSON.stringify([check, { ...action, advice: undefined }]);
}

function NextStep({ kind, advice, lane, lanes, ...filter }: Action & { lanes: readonly LaneStatus[] }) {
  if (kind === 'resume')
    return lane ? <Act dialog={<ResumeDialog lane={lane} pause={pauseOf(lane, lanes)} />}>Resume</Act> : null;
  const listed = lane && isScheduleLane(lane) && filter.state !== 'failed' ? 'schedules' : 'messages';
  const [view, text] =
    kind === 'groups' ? (['failed', 'See why'] as const) : (['messages', `View ${listed}`] as const);
  return (
    <a
      class="button"
      href={href(view, { ...filter, ...lane })}
      aria-label={`${text}: ${lane ? nameOf(lane) : filter.box}`}
    >
      {text}
    </a>
  );
}
