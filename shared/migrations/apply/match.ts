/** Pairs a folder's files with the entries of the record. A file is known by its statements first, and then by its name. */
import { digestOf, type Folder, type SqlFile } from '../folder/folder.ts';
import { isRepeatable } from '../read/names.ts';
import { type Entry, fits } from './record.ts';

export type Pairs = ReadonlyMap<SqlFile, Entry>;

export function pairUp(files: readonly SqlFile[], entries: readonly Entry[]): Pairs {
  const pairs = new Map<SqlFile, Entry>();
  const free = new Map(entries.map((entry) => [entry.name, entry]));
  function pairBy(find: (file: SqlFile) => Entry | undefined): void {
    for (const file of files.filter((each) => !pairs.has(each))) {
      const entry = find(file);
      if (entry && free.delete(entry.name)) pairs.set(file, entry);
    }
  }

  pairBy((file) => [free.get(file.name)].find((entry) => entry && fits(entry, file)));
  const finished = [...free.values()].filter(({ progress }) => progress === null);
  const byText = Map.groupBy(finished, ({ name, digest }) => keyOf(name, digest));
  pairBy((file) => byText.get(keyOf(file.name, digestOf(file)))?.shift());
  const begun = [...free.values()].filter(({ progress }) => progress !== null);
  pairBy((file) => begun.find((entry) => free.has(entry.name) && isStartOf(entry, file)));
  pairBy((file) => free.get(file.name));
  return pairs;
}

function keyOf(name: string, digest: string | undefined): string {
  return `${isRepeatable(name)} ${digest}`;
}

function isStartOf(entry: Entry, file: SqlFile): boolean {
  if (isRepeatable(entry.name) !== isRepeatable(file.name)) return false;
  if (entry.progress?.statements) return fits(entry, file);
  return entry.progress?.sent !== undefined && entry.progress.sent.digest === digestOf(file, 1);
}

/**
 * The numbered files that have run under each other id, if that id had this folder, or an older or newer version of it.
 * The folders of two services can have a file in common, so one file is not enough.
 */
export function underOtherIds({ id, files }: Folder, entries: readonly Entry[]): Map<string, Set<SqlFile>> {
  const numbered = files.filter(({ name }) => !isRepeatable(name));
  const others = entries.filter((entry) => entry.id !== id && !isRepeatable(entry.name));
  const found = new Map<string, Set<SqlFile>>();
  for (const [other, history] of Map.groupBy(others, (entry) => entry.id)) {
    const same = [...pairUp(numbered, history)].filter(([file, entry]) => fits(entry, file));
    if (same.length === Math.min(history.length, numbered.length))
      found.set(other, new Set(same.filter(([, { digest }]) => digest !== '').map(([file]) => file)));
  }
  return found;
}
