import { readFileSync } from 'node:fs';

/** The text below a heading of a page in docs/api, up to the next heading. */
export function entryOf(page: string, heading: string): string {
  const sections = readFileSync(`docs/api/${page}.md`, 'utf8').replaceAll('\r\n', '\n').split(/^#+ /m);
  const entry = sections.find((section) => section.startsWith(`${heading}\n`));
  if (!entry) throw new Error(`docs/api/${page}.md has no heading ${heading}`);
  return entry;
}

export function examplesOf(page: string, heading: string): string[] {
  const blocks = entryOf(page, heading).matchAll(/^ *```ts\n(.*?)^ *```/gms);
  return [...blocks].map(([, code = '']) => code);
}
