/** What `discard --all` says about the messages that it has not taken. */
import { errorText } from '../../shared/core/error-text.ts';
import { countLeft, isUnfinished, type Removal } from '../../shared/operations/requests/removal.ts';
import { ANY_STATE, type DecisionResponse, type Left } from '../../shared/operations/responses/index.ts';
import { leftNote, NOTHING_MATCHES } from '../../shared/operations/wording/left.ts';
import { remark } from '../output.ts';
import { RUN_AGAIN, withProgress } from '../pages.ts';
import type { Target } from '../target.ts';

interface Recount {
  /** Missing after a dry run, which has left everything. */
  readonly left?: Left;
  readonly note: string;
  /** The command must run again. */
  readonly unfinished: boolean;
}

export async function recount(
  target: Target,
  removal: Removal,
  { dryRun, changed, refused }: Pick<DecisionResponse, 'dryRun' | 'changed' | 'refused'>,
): Promise<Recount> {
  const mayBeMisspelt = removal.state === ANY_STATE && changed.length + refused.length === 0;
  if (dryRun) return { note: mayBeMisspelt ? NOTHING_MATCHES : '', unfinished: false };
  const left = await search(target, removal, changed.length);
  const foundNone = left.isComplete && left.found.length === 0;
  const note = mayBeMisspelt && foundNone ? NOTHING_MATCHES : leftNote(left, removal.state);
  return { left, note, unfinished: isUnfinished(removal, left) };
}

/** The messages have changed by now, so neither an error nor Ctrl-C may hide how many. */
function search(target: Target, removal: Removal, discarded: number): Promise<Left> {
  return withProgress({ verb: 'discarded', toGoOn: RUN_AGAIN, isDryRun: true }, async ({ onPage }) => {
    onPage({ count: discarded, more: false });
    return await countLeft(target.ask, removal).catch((error: unknown) => {
      remark(errorText(error));
      return { found: [], isComplete: false };
    });
  });
}
