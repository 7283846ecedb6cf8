/** `npm run release:record -- <version> <commit> [recorder…]`: keeps what a release stores, and its manual's code. */

import { execFileSync } from 'node:child_process';
import { mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { isDeepStrictEqual, parseArgs } from 'node:util';
import { type Files, writeArchive } from './archive.ts';
import { buildRelease, type Recorder } from './build.ts';
import { saveManual } from './manual.ts';
import { archive, type Release, releases, releasesFile } from './releases.ts';

const all = (await readdir(join(import.meta.dirname, 'recorders'))).map((file) => basename(file, '.ts'));
const { values, positionals } = parseArgs({
  options: { replace: { type: 'boolean' } },
  allowPositionals: true,
});
const [version = '', revision, ...chosen] = positionals;
if (!/^\d+\.\d+\.\d+$/.test(version) || !revision || chosen.some((name) => !all.includes(name)))
  refuse(`Usage: npm run release:record -- <version> <commit> [--replace] [${all.join(' | ')}]…`);

const release: Release = { version, commit: commitOf(revision) };
const known = releases.find((each) => each.version === version);
if (known && known.commit !== release.commit)
  refuse(`Release ${version} is the commit ${known.commit}. Record ${revision} under a new version.`);
if (!known && chosen.length > 0) refuse(`Release ${version} is new, so it needs every recorder. Name none.`);
if (known && values.replace) refuse(`Release ${version} is already recorded, so it replaces none.`);
const replaced = values.replace ? releases.at(-1) : undefined;

const scratch = await mkdtemp(join(tmpdir(), 'relaybox-release-'));
try {
  const built = await buildRelease(release, scratch);
  const files = { ...archive.get(version) };
  for (const name of chosen.length > 0 ? chosen : all) {
    const { record }: { record: Recorder } = await import(`./recorders/${name}.ts`);
    Object.assign(files, await record(built));
    console.log(`Recorded ${name} of ${version}`);
  }
  const kept = new Map(archive).set(version, files);
  if (replaced) {
    if (!isDeepStrictEqual(migrationsOf(files), migrationsOf(archive.get(replaced.version))))
      throw new Error(
        `${version} has other migrations than ${replaced.version}. Record it without --replace.`,
      );
    kept.delete(replaced.version);
    await rm(join(import.meta.dirname, replaced.version), { recursive: true });
  }
  writeArchive(import.meta.dirname, kept);
  const listed = known ? releases : [...releases.filter((each) => each !== replaced), release];
  if (listed.at(-1)?.version === version && chosen.length === 0) saveManual(built);
  // Listed last, so that the guards never meet a release that is half recorded.
  const commits = Object.fromEntries(listed.map((each) => [each.version, each.commit]));
  await writeFile(releasesFile, `${JSON.stringify(commits, null, 2)}\n`);
} finally {
  await rm(scratch, { recursive: true, force: true });
}

function migrationsOf(files: Files = {}): Files {
  return Object.fromEntries(Object.entries(files).filter(([name]) => name.startsWith('migrations/')));
}

function commitOf(name: string): string {
  try {
    return execFileSync('git', ['rev-parse', '--quiet', '--verify', `${name}^{commit}`], {
      encoding: 'utf8',
    }).trim();
  } catch {
    return refuse(`"${name}" is not a commit of this repository.`);
  }
}

function refuse(reason: string): never {
  console.error(reason);
  process.exit(2);
}
