import { useState } from 'preact/hooks';
import type {
  LaneName,
  LaneResponse,
  LaneStatus,
  Pause,
} from '../../../shared/operations/responses/index.ts';
import {
  duration,
  laneInWords,
  laneTitle,
  oneLine,
  pauseInWords,
} from '../../../shared/operations/wording/format.ts';
import { endedHoldsText } from '../../../shared/operations/wording/tenants.ts';
import { ask } from './api.ts';
import { Consent, useConsents } from './consents.tsx';
import { Dialog, type DialogProps, Reason } from './dialogs.tsx';
import { Time } from './parts.tsx';

/** A request names a lane without its box. */
function laneFields(lane: LaneName | undefined): Omit<LaneName, 'box'> {
  if (!lane) return {};
  const { box: _, ...fields } = lane;
  return fields;
}

/**
 * The pause that a dialog may change. That is the one which the view showed. If the lane turns out to have another, the
 * dialog names it, and changes it only after a tick.
 */
function useShownPause(first: Pause | null) {
  const [other, setOther] = useState<Pause>();
  const [takesOver, setTakesOver] = useState(false);
  const pause = (takesOver && other) || first;
  const meet = (found: Pause | undefined) => {
    setOther(found);
    setTakesOver(false);
  };
  return {
    pause,
    shown: pause?.since ?? 'none',
    box: other && (
      <Consent checked={takesOver} onChange={setTakesOver}>
        <span>
          Take over the pause {pauseInWords(other)}, which lasts until{' '}
          {other.until ? <Time at={other.until} /> : 'it is resumed'}
        </span>
      </Consent>
    ),
    withdraw: () => meet(undefined),
    /** Throws if the request has met another pause. */
    check({ changed, pause: found }: LaneResponse): void {
      if (changed || !found) return;
      meet(found);
      throw new Error(`The lane stays paused ${pauseInWords(found)}, because you had not seen that pause.`);
    },
  };
}

/** Without a lane it asks for the name of a destination. */
export function PauseDialog({ lane }: { lane?: LaneName }) {
  const { ticked, boxes, offer, withdraw } = useConsents();
  const { shown, box, check, withdraw: forgetPause } = useShownPause(null);
  const run: DialogProps['run'] = async (fields) => {
    const seconds = Number(fields['seconds']) || undefined;
    const request = { ...fields, ...laneFields(lane), ...ticked, seconds, shown };
    const answer = await ask({ command: 'pause', ...request }).catch(offer);
    check(answer);
    return `Paused ${oneLine(laneTitle(answer.lane))} ${seconds ? `for ${duration(seconds)}` : 'until you resume it'}.`;
  };
  const rename = () => {
    withdraw();
    forgetPause();
  };
  return (
    <Dialog title={`Pause ${lane ? oneLine(laneTitle(lane)) : 'a destination'}`} confirm="Pause" run={run}>
      <p class="muted">
        Work in progress will finish. The remaining messages will wait, and none will be lost.
      </p>
      {!lane && (
        <label>
          Destination
          <input name="destination" required onInput={rename} />
        </label>
      )}
      <Reason required />
      <label>
        Duration
        <select name="seconds">
          <option value="">Until resumed</option>
          {[900, 3600, 7200, 28_800, 86_400].map((seconds) => (
            <option value={seconds}>{duration(seconds)}</option>
          ))}
        </select>
      </label>
      {boxes}
      {box}
    </Dialog>
  );
}

/** @param pause as the view shows it. To confirm is to take over this pause, but no later one. Without one, it ends the holds. */
export function ResumeDialog({ lane, pause: first }: { lane: LaneName; pause: Pause | null }) {
  const name = oneLine(laneTitle(lane));
  const { pause, shown, box, check } = useShownPause(first);
  const run: DialogProps['run'] = async (fields) => {
    const answer = await ask({ command: 'resume', ...fields, ...laneFields(lane), shown });
    check(answer);
    if (answer.endedHolds) return `The handler of ${name} had thrown Throttled. ${endedHoldsText(answer)}`;
    if (!answer.ended) return `${name} had already been resumed.`;
    return `Resumed ${name}. This ended the pause ${pauseInWords(answer.ended)}.`;
  };
  return (
    <Dialog title={`Resume ${name}`} confirm="Resume" run={run}>
      {pause && (
        <p class="subject">
          This ends the pause {pauseInWords(pause)}, which began on <Time at={pause.since} />.
        </p>
      )}
      {!pause && (
        <p class="subject">
          This ends every hold that the handler has asked for with Throttled: that of the type, and those of
          all its tenants.
        </p>
      )}
      <p class="muted">Any messages that are due will be processed.</p>
      {box}
    </Dialog>
  );
}

export function pauseOf(lane: LaneName, lanes: readonly LaneStatus[]): Pause | null {
  return lanes.find((status) => laneInWords(status.lane) === laneInWords(lane))?.pause ?? null;
}
