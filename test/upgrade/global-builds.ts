import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestProject } from 'vitest/node';
import { type BuiltRelease, buildRelease } from '../releases/build.ts';
import { releases } from '../releases/releases.ts';
import { lastRefused, lastWithOlderSchema } from './older-schema.ts';

declare module 'vitest' {
  export interface ProvidedContext {
    builds: BuiltRelease[];
  }
}

export default async function setup(project: TestProject): Promise<() => Promise<void>> {
  const scratch = await mkdtemp(join(tmpdir(), 'relaybox-releases-'));
  const remove = () => rm(scratch, { recursive: true, force: true });
  // The third tier also lets 0.1.0 and 0.2.0 make their data and their queues, and runs the functions that are refused.
  const oldest = project.vite.config.mode === 'slow' ? [] : [...releases.slice(0, 2), lastRefused];
  const wanted = [...oldest, lastWithOlderSchema, releases.at(-1)];
  const needed = releases.filter((release) => wanted.includes(release));
  const building = needed.map((release) => buildRelease(release, scratch));
  // A build that is still running would write into the folder while it is removed.
  if ((await Promise.allSettled(building)).some(({ status }) => status === 'rejected')) await remove();
  project.provide('builds', await Promise.all(building));
  return remove;
}
