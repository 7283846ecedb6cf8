/** `npm run release:record -- <version> <commit> [recorder…]`: keeps what later versions must stay compatible with. */

import { execFileSync } from 'node:child_process';
import { mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { writeArchive } from './archive.ts';
import { buildRelease, type Recorder } from './build.ts';
import { archive, type Release, releases, releasesFile } from './releases.ts';

const all = (await readdir(join(import.meta.dirname, 'recorders'))).map((file) => basename(file, '.ts'));
const [version = '', revision, ...chosen] = process.argv.slice(2);
if (!/^\d+\.\d+\.\d+$/.test(version) || !revision || chosen.some((name) => !all.includes(name)))
  refuse(`Usage: npm run release:record -- <version> <commit> [${all.join(' | ')}]…`);

const release: Release = { version, commit: commitOf(revision) };
const known = releases.find((each) => each.version === version);
if (known && known.commit !== release.commit)
  refuse(`Release ${version} is the commit ${known.commit}. Record ${revision} under a new version.`);
if (!known && chosen.length > 0) refuse(`Release ${version} is new, so it needs every recorder. Name none.`);

const scratch = await mkdtemp(join(tmpdir(), 'relaybox-release-'));
try {
  const built = await buildRelease(release, scratch);
  const files = { ...archive.get(version) };
  for (const name of chosen.length > 0 ? chosen : all) {
    const { record }: { record: Recorder } = await import(`./recorders/${name}.ts`);
    Object.assign(files, await record(built));
    console.log(`Recorded ${name} of ${version}`);
  }
  writeArchive(import.meta.dirname, new Map(archive).set(version, files));
  // Listed last, so that the guards never meet a release that is half recorded.
  const commits = Object.fromEntries([...releases, release].map((each) => [each.version, each.commit]));
  await writeFile(releasesFile, `${JSON.stringify(commits, null, 2)}\n`);
} finally {
  await rm(scratch, { recursive: true, force: true });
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
