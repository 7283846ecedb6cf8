import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Files, readArchive } from './archive.ts';

/** A version that users may have installed. */
export interface Release {
  readonly version: string;
  readonly commit: string;
}

/** Maps each version to its commit. */
export const releasesFile = join(import.meta.dirname, 'releases.json');

/** The last release of each stored format, oldest first. The newest is the last release. */
export const releases: readonly Release[] = Object.entries<string>(
  JSON.parse(readFileSync(releasesFile, 'utf8')),
).map(([version, commit]) => ({ version, commit }));

/** The files that were recorded from each release, by its version. */
export const archive: ReadonlyMap<string, Files> = readArchive(
  import.meta.dirname,
  releases.map(({ version }) => version),
);

/** The text of a file that was recorded from a release. */
export function recorded({ version }: Release, file: string): string {
  const text = archive.get(version)?.[file];
  if (text === undefined) throw new Error(`Release ${version} has no recorded file ${file}.`);
  return text;
}

/** The texts of a release's files in a folder, in the order of their names. */
export function recordedIn(release: Release, folder: string): string[] {
  const names = Object.keys(archive.get(release.version) ?? {}).sort();
  return names.filter((name) => name.startsWith(`${folder}/`)).map((name) => recorded(release, name));
}

/** The releases from which this file was recorded. */
export function releasesWith(file: string): Release[] {
  return releases.filter(({ version }) => archive.get(version)?.[file] !== undefined);
}
