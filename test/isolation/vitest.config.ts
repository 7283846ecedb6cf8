import { defineConfig } from 'vitest/config';
import { onSqlServer, projectsOf, testFiles } from '../support/projects.ts';

const include = testFiles.filter((file) => file.startsWith('test/isolation/'));
const sqlServer = process.env['RELAYBOX_SQLSERVER_URL'] ? [{ test: { ...onSqlServer.test, include } }] : [];

process.env['RELAYBOX_ISOLATION'] = 'all';

/** `npm run test:isolation`: every pair and every cut, where `npm test` takes a sample. */
export default defineConfig({
  test: {
    projects: [...projectsOf(include), ...sqlServer],
    // Otherwise a module that one project has loaded through Vitest is loaded twice in another.
    sharedViteServer: false,
    globalSetup: ['test/support/global-folder.ts'],
    // The long locks mostly wait, so the three files run at once.
    maxWorkers: 3,
    silent: 'passed-only',
  },
});
