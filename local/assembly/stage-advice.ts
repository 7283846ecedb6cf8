/** How the warnings about two stages name them, and what they advise. */
import { join, resolve, sep } from 'node:path';
import { shellQuote } from '../../shared/operations/wording/format.ts';
import type { Stage } from './stacks.ts';

/** Such as `Dev (111111111111, eu-west-1)`. */
export function labelOf({ name, account, region }: Stage): string {
  const known = [account, region].filter((part) => part !== undefined);
  return known.length === 0 ? name : `${name} (${known.join(', ')})`;
}

/** A stage that runs alone takes the database at --url itself, with whatever another stage has left in it. */
const OWN_DATABASE = 'If you use --url, give each stage a database of its own.';
const SYNTH_FIRST = 'That starts from the last synth, so run "cdk synth" before each later start.';

export function howToRunAlone(one: Stage, other: Stage): string {
  const folders = [...folderWithout(one, other), ...folderWithout(other, one)];
  if (folders.length === 0) return `To run one alone, let your app create only its stacks. ${OWN_DATABASE}`;
  const options = folders.map((folder) => `  --app ${shellQuote(folder)}`);
  return ['To run one alone, start again with its folder:', ...options, SYNTH_FIRST, OWN_DATABASE].join('\n');
}

/** The stage's folder, unless that holds the other stage too. */
function folderWithout({ folder }: Stage, other: Stage): string[] {
  const holdsOther = join(resolve(other.folder), sep).startsWith(join(resolve(folder), sep));
  return holdsOther ? [] : [folder];
}
