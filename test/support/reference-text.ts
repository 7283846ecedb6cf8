/** The Markdown that the generated reference pages share. */
import type { Doc } from './declarations.ts';

/** Divides a page's own opening from its generated part. */
export const GENERATED =
  '<!-- The rest is generated from the doc comments. In a clone, `npm run docs:reference` rewrites it. -->';

export const code = (text: string): string => `\`${text}\``;

export const table = (head: string[], rows: string[][]): string =>
  [head, head.map(() => '---'), ...rows]
    .map((cells) => `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`)
    .join('\n');

export const prose = ({ summary }: Doc): string =>
  summary.replace(/\{@link (\w+)\}/g, '`$1`').replace(/\bdocs\/([\w/-]+\.md(#[\w-]+)?)/g, '[$1]($1)');
