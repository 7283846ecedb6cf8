import { readFileSync } from 'node:fs';

/** The anchors that GitHub and the site make of a page's headings. */
export function anchorsOf(page: string): string[] {
  const text = readFileSync(page, 'utf8').toLowerCase();
  const titles = text.match(/(?<=^#+ ).*/gm) ?? [];
  const anchors = titles.map((title) => title.replace(/[^\p{L}\d _-]/gu, '').replaceAll(' ', '-'));
  // The second heading of a name gets `-1`.
  return anchors.map((anchor, at) => (anchors.indexOf(anchor) < at ? `${anchor}-1` : anchor));
}
