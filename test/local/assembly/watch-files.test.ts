import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { pollFiles } from '../../../local/assembly/watch-files.ts';
import { Cleanup } from '../../../local/cleanup.ts';
import { projectFolder } from '../../support/project-folder.ts';

/** More than two polls. */
const QUIET_MS = 600;

test('polling reports a file whose folder was replaced, but no missing or dropped file', async () => {
  const folder = join(projectFolder({ 'lib/kept.js': '1', 'lib/dropped.js': '1' }), 'lib');
  const [kept, dropped] = [join(folder, 'kept.js'), join(folder, 'dropped.js')];
  const cleanup = new Cleanup();
  onTestFinished(() => cleanup.run());
  const changed = new Set<string>();
  const poll = pollFiles(cleanup, (file) => changed.add(file));
  poll([kept, dropped], Number.POSITIVE_INFINITY);
  poll([kept, join(folder, 'missing.js')], Number.POSITIVE_INFINITY);
  await sleep(QUIET_MS);
  expect([...changed]).toEqual([]);

  rmSync(folder, { recursive: true });
  mkdirSync(folder);
  for (const file of [kept, dropped]) writeFileSync(file, '2');
  await vi.waitUntil(() => changed.size > 0, { timeout: 10_000 });
  await sleep(QUIET_MS);
  expect([...changed]).toEqual([kept]);
});
