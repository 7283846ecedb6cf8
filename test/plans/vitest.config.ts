import { defineConfig } from 'vitest/config';
import { projectsOf, testFiles } from '../support/projects.ts';

const PLANS = /(plans\.|\/growth\/|\/floors\.)(.*\.)?pg\.test\.ts$/;

/** Runs the tests of plans on the oldest supported PostgreSQL, which needs micromamba: `npm run test:plans`. */
export default defineConfig({
  test: {
    projects: projectsOf(testFiles.filter((file) => PLANS.test(file))),
    sharedViteServer: false,
    globalSetup: ['test/support/global-folder.ts', 'test/plans/global-install.ts'],
    silent: 'passed-only',
  },
});
