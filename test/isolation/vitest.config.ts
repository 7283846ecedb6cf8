import { defineConfig } from 'vitest/config';
import { onSqlServer, projectsOf } from '../support/projects.ts';
import { testsIn } from '../support/tiers.ts';

process.env['RELAYBOX_ISOLATION'] = 'all';

function onEachEngine(include: string[]) {
  const sqlServer = { test: { ...onSqlServer.test, include, exclude: [] } };
  return process.env['RELAYBOX_SQLSERVER_URL'] ? [...projectsOf(include), sqlServer] : projectsOf(include);
}

/** `npm run test:isolation`: this whole folder, or the tier that `--mode` names. */
export default defineConfig(({ mode }) => ({
  test: {
    projects: onEachEngine(testsIn('test/isolation', mode)),
    // Otherwise a module that one project has loaded through Vitest is loaded twice in another.
    sharedViteServer: false,
    globalSetup: ['test/support/global-folder.ts'],
    // The long locks mostly wait, so three files run at once.
    maxWorkers: 3,
    silent: 'passed-only',
  },
}));
