import { join } from 'node:path';
import { beforeAll, inject, it } from 'vitest';
import { expectMainJob, writeJob } from './main-job.ts';
import { emptyProject, npmInstall, run } from './outside.ts';

const { folder, tarball } = inject('packed');
const project = join(folder, 'from-tarball');

beforeAll(async () => {
  await run(emptyProject(project), [...npmInstall, tarball]);
  writeJob(project);
});

it.each(['job.mjs', 'job.cjs'])('installed from the tarball, %s runs the main job', (job) =>
  expectMainJob(project, job),
);
