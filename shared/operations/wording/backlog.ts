/** A lane's backlog in words. It runs in the browser too: import nothing from Node. */
import type { LaneStatus } from '../responses/index.ts';
import { sentences } from './format.ts';
import { tenantsNote } from './tenants.ts';
import { clearingText } from './time-to-clear.ts';

/** Whose backlog it is, and when it clears, as far as that is known. */
export function backlogNote(status: LaneStatus): string {
  return sentences(tenantsNote(status), status.clearing && clearingText(status.clearing));
}
