import { mkdtempSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestProject } from 'vitest/node';
import manifest from '../../package.json' with { type: 'json' };
import { run } from './outside.ts';

declare module 'vitest' {
  interface ProvidedContext {
    packed: { folder: string; tarball: string };
  }
}

/** Packs the repository into a folder outside it, once for all files. */
export default async function setup(project: TestProject): Promise<void> {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), 'relaybox-outside-')));
  process.once('exit', () => rmSync(folder, { recursive: true, force: true }));
  const tarball = join(folder, `relaybox-${manifest.version}.tgz`);
  await run('.', ['npm', 'pack', '--pack-destination', folder]);
  project.provide('packed', { folder, tarball });
}
