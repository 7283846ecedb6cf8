import { readFileSync } from 'node:fs';

export interface Step {
  readonly number: number;
  readonly title: string;
  /** Its shell blocks, and the one that it borrows from step 1. */
  readonly blocks: readonly string[];
}

const page = readFileSync(new URL('../../docs/guides/restore.md', import.meta.url), 'utf8');

const sections = [...page.matchAll(/^### (\d+)\. (.*?)\n(.*?)(?=^##)/gms)];

function blocksOf(text: string): string[] {
  const own = [...text.matchAll(/^```sh\n(.*?)^```/gms)].map(([, block = '']) => block);
  if (!text.includes('[the second command of step 1]')) return own;
  return [blocksOf(sections[0][3])[1], ...own];
}

/** The guide's numbered steps, in the page's order. */
export const steps: readonly Step[] = sections.map(([, number, title = '', text = '']) => ({
  number: Number(number),
  title,
  blocks: blocksOf(text),
}));

/** The commands of the step with this number. */
export function commandsOf(number: number): string {
  const step = steps.find((each) => each.number === number);
  if (!step) throw new Error(`The guide has no step ${number}.`);
  return step.blocks.join('');
}

/** The logins that a step says it could not disconnect. */
export function stillConnected(printed: string): string | undefined {
  return /Still connected: (.*)/.exec(printed)?.[1];
}

/** The steps that the guide has a sender skip. */
export function isForReceivers({ number }: Step): boolean {
  const found = /\*\*sender\*\*.* skip (\d+) to (\d+), and (\d+)\./.exec(page);
  if (!found) throw new Error('The guide no longer says which steps a sender skips.');
  const [from = 0, to = 0, also] = found.slice(1).map(Number);
  return (number >= from && number <= to) || number === also;
}

const copySection = /^### To a copy\n(.*?)^##/ms.exec(page)?.[1] ?? '';

/** The steps for a copy. Each has the commands of the numbered steps that it links to, and then its own. */
export const copySteps = (copySection.match(/^\d+\. .*\n(?: .*\n|\n)*/gm) ?? []).map((text) => {
  const linked = [...text.matchAll(/\]\(#(\d+)-/g)].map(([, number]) => commandsOf(Number(number)));
  const own = text.match(/(?<=```sh\n).*?(?= *```)/gs) ?? [];
  return { text, commands: [...linked, ...own].join('') };
});
