/**
 * The recorded files, each stored once. A release's folder has only the files that differ from the previous release's.
 * Its `wire.json` likewise has only the samples that differ.
 */
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { findPaths } from '../support/paths.ts';

/** All files of one release: their names and their text. */
export type Files = Readonly<Record<string, string>>;

const WIRE = 'wire.json';

const parseSamples = (text = '[]'): { name: string }[] => JSON.parse(text);
const printSamples = (samples: unknown[]) => `${JSON.stringify(samples, null, 2)}\n`;

/** The whole files of each version. The versions must be in order, oldest first. */
export function readArchive(root: string, versions: readonly string[]): Map<string, Files> {
  const archive = new Map<string, Files>();
  let previous: Files = {};
  for (const version of versions) {
    const folder = join(root, version);
    if (!existsSync(folder)) throw new Error(`The folder ${folder} is missing. Restore it from git.`);
    const files = { ...previous };
    for (const name of findPaths('**/*.*', { cwd: folder })) {
      const text = readFileSync(join(folder, name), 'utf8');
      files[name] = name === WIRE ? withEarlierSamples(text, previous[WIRE]) : text;
    }
    archive.set(version, files);
    previous = files;
  }
  return archive;
}

/** Writes every version, because a change to one can take away a file that the next one shared. */
export function writeArchive(root: string, archive: ReadonlyMap<string, Files>): void {
  let previous: Files = {};
  for (const [version, files] of archive) {
    for (const [name, text] of Object.entries(files)) {
      const path = join(root, version, name);
      if (text === previous[name]) {
        rmSync(path, { force: true });
        continue;
      }
      mkdirSync(dirname(path), { recursive: true });
      writeFileSync(path, name === WIRE ? withoutEarlierSamples(text, previous[WIRE]) : text);
    }
    previous = files;
  }
}

function withEarlierSamples(text: string, earlier: string | undefined): string {
  const samples = [...parseSamples(earlier), ...parseSamples(text)];
  const latestByName = new Map(samples.map((sample) => [sample.name, sample]));
  return printSamples([...latestByName.values()]);
}

function withoutEarlierSamples(text: string, earlier: string | undefined): string {
  const known = parseSamples(earlier);
  return printSamples(
    parseSamples(text).filter((sample) => !known.some((each) => isDeepStrictEqual(each, sample))),
  );
}
