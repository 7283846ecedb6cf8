import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { readJsonFile } from '../../core/text-file.ts';
import type { Tool } from './tool.ts';

export const JOURNAL = 'meta/_journal.json';
const SNAPSHOT = /^meta\/[^/]*\.json$/i;
/** `drizzle-kit pull` writes these. */
const PULLED = ['schema.ts', 'relations.ts'];

export const drizzleKit: Tool = {
  isMetadata: (name, folder) =>
    SNAPSHOT.test(name) || (PULLED.includes(name) && existsSync(join(folder, JOURNAL))),
};

/** The files that drizzle-kit would run, in its order. Undefined if the folder has no journal. */
export function journalOf(folder: string): string[] | undefined {
  const path = join(folder, JOURNAL);
  if (!existsSync(path)) return undefined;
  const { entries } = Object(readJsonFile(path));
  return Array.isArray(entries) ? entries.map((entry) => `${entry?.tag}.sql`) : [];
}
