import { cpSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { inject, it } from 'vitest';
import { expectMainJob, writeJob } from './main-job.ts';
import { npmInstall, pinned, run } from './outside.ts';

it('an unminified webpack bundle that keeps __dirname runs the main job', async () => {
  // Nested, to use the shared install.
  const project = join(inject('outside').full, '.webpack');
  cpSync('test/package/project/webpack.cjs.txt', join(project, 'build.cjs'));
  writeFileSync(join(project, 'package.json'), '{ "private": true }');
  writeJob(project);
  await run(project, [...npmInstall, ...pinned('webpack')]);
  await run(project, [process.execPath, 'build.cjs']);
  // A bundle lacks the migrations' SQL files.
  await expectMainJob(project, 'dist/main.js', 'job.cjs');
});
