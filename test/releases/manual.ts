/** The code blocks of the last release's README and docs. They are the programs that must keep working. */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { pagesIn } from '../support/snippets.ts';
import type { BuiltRelease } from './build.ts';

export const savedManual = join(import.meta.dirname, 'manual');

/** A fenced block, with the comment before it that declares what it assumes. */
const BLOCK = /(?:^<!--(?:(?!-->).)*-->\s*)?^( *)```\w*\n.*?^\1```$/gms;

/** Replaces the saved pages with those of this release. Each keeps only its blocks. */
export function saveManual({ folder, version }: BuiltRelease): void {
  rmSync(savedManual, { recursive: true, force: true });
  for (const page of pagesIn(folder)) {
    const blocks = readFileSync(join(folder, page), 'utf8').match(BLOCK);
    if (blocks === null) continue;
    const path = join(savedManual, page);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, `${[`# The code blocks of this page in ${version}`, ...blocks].join('\n\n')}\n`);
  }
}
