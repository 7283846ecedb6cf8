import type { ListedMessage } from '../../../shared/operations/responses/index.ts';
import { laneTitle, pauseInWords } from '../../../shared/operations/wording/format.ts';
import { nextRun, runLane } from '../../../shared/operations/wording/schedules.ts';
import { useAsk } from './api.ts';
import { Alert } from './parts.tsx';
import { pauseOf } from './pause-dialogs.tsx';

/** A schedule goes on while its type is paused, so its next run alone would mislead. */
export function PausedRuns({ among }: { among: readonly ListedMessage[] }) {
  const lanes = among.filter(nextRun).map(({ lane }) => runLane(lane));
  const status = useAsk(lanes.length > 0 ? { command: 'status' } : null, { ageless: true });
  const notes = lanes.flatMap((lane) => {
    const pause = pauseOf(lane, status.data?.lanes ?? []);
    return pause
      ? `${laneTitle(lane)} is paused ${pauseInWords(pause)}, so the runs of its schedules wait.`
      : [];
  });
  return <Alert text={[...new Set(notes)].join(' ')} />;
}
