/** The projects that run only if they are named, as in `npm test -- --project browser`. test/README.md says what each needs. */
import { join } from 'node:path';
import { NEWEST } from '../plans/global-install.ts';
import sqlServer from '../sqlserver/vitest.config.ts';
import { condaFolder } from './conda.ts';
import { patience } from './patience.ts';
import {
  BUNDLES,
  CLI,
  limits,
  PROJECTS,
  QUIET,
  SERVER,
  type Settings,
  TOOLS,
  testFiles,
} from './projects.ts';
import { testsIn } from './tiers.ts';

const PLANS = /(plans\.|\/growth\/|\/floors\.)(.*\.)?pg\.test\.ts$/;
/** The catalog and the rules for roles differ between versions. Each of these files starts a server of its own. */
const RIGHTS = /(\/rights\/|\/file-rights\.|\/admin-option\.|\/memberships\.).*pg\.test\.ts$/;
const OTHER_VERSIONS = 'test/plans/global-install.ts';

const noMetadata = { AWS_EC2_METADATA_DISABLED: 'true' };

/** Only `package` and `upgrade` have tiers. Without a `mode` that names one, they run whole. */
export function suitesOf(mode: string): Settings[] {
  return [
    {
      name: 'browser',
      include: testsIn('test/browser'),
      provide: { engine: 'postgres', screenshots: process.argv.includes('--update') },
      globalSetup: [TOOLS, SERVER],
      maxWorkers: 1,
      ...patience,
    },
    {
      name: 'deploy',
      include: testsIn('test/deploy'),
      provide: { engine: 'postgres' },
      env: { ...noMetadata, CDK_VALIDATION: 'false' },
      globalSetup: [BUNDLES, SERVER],
      setupFiles: [QUIET],
      maxWorkers: 2,
      ...patience,
    },
    {
      name: 'localstack',
      include: testsIn('test/localstack'),
      env: { ...noMetadata, CDK_VALIDATION: 'false' },
      globalSetup: [BUNDLES, SERVER, 'test/localstack/global-localstack.ts'],
      // One worker waits a minute for a schedule, while the other works.
      maxWorkers: 2,
      ...patience,
      expect: { poll: { timeout: 120_000, interval: 250 } },
    },
    {
      name: 'package',
      include: testsIn('test/package', mode),
      globalSetup: [
        SERVER,
        'test/package/global-pack.ts',
        // The second tier only needs the tarball.
        ...(mode === 'slow' ? [] : ['test/package/global-install.ts']),
      ],
      maxWorkers: 3,
      // On a busy machine, a single install takes many minutes.
      testTimeout: 1_500_000,
      hookTimeout: 1_500_000,
    },
    {
      // This repeats the tests of plans and of the logins' rights on the oldest supported PostgreSQL.
      name: 'plans',
      ...PROJECTS['postgres-alone'],
      include: testFiles.filter((file) => PLANS.test(file) || RIGHTS.test(file)),
      globalSetup: [OTHER_VERSIONS, SERVER, CLI],
      maxWorkers: 2,
    },
    {
      // This repeats the tests of rights on the newest.
      name: 'rights',
      include: testFiles.filter((file) => RIGHTS.test(file)),
      env: { RELAYBOX_TEST_POSTGRES_BIN: join(condaFolder('postgresql', NEWEST), 'bin') },
      globalSetup: [OTHER_VERSIONS],
      setupFiles: [QUIET],
      maxWorkers: 2,
      ...limits,
    },
    {
      name: 'rabbitmq',
      include: testsIn('test/rabbitmq'),
      env: { ...noMetadata, POWERTOOLS_METRICS_DISABLED: 'true' },
      globalSetup: [SERVER],
      // The tests share one running service, so those after a failure would only wait for their limits.
      bail: 1,
      ...patience,
      hookTimeout: 900_000,
      expect: { poll: { timeout: 240_000, interval: 250 } },
    },
    {
      name: 'recipes',
      include: testsIn('test/recipes'),
      globalSetup: [SERVER, 'test/package/global-pack.ts'],
      maxWorkers: 1,
      // On a busy machine, a single install takes many minutes.
      testTimeout: 1_500_000,
    },
    { name: 'restore', include: testsIn('test/restore'), globalSetup: [CLI], maxWorkers: 1, ...patience },
    sqlServer.test,
    {
      name: 'start',
      include: testsIn('test/start'),
      // On a busy machine, the build and the installs take many minutes.
      testTimeout: 1_500_000,
      hookTimeout: 2_400_000,
    },
    {
      name: 'tracers',
      include: testsIn('test/tracers'),
      env: noMetadata,
      globalSetup: ['test/tracers/global-vendors.ts', SERVER],
      maxWorkers: 1,
      ...patience,
      expect: { poll: { timeout: 120_000 } },
    },
    {
      name: 'upgrade',
      include: testsIn('test/upgrade', mode),
      globalSetup: [SERVER, BUNDLES, CLI, 'test/upgrade/global-builds.ts'],
      setupFiles: [QUIET],
      maxWorkers: 3,
      ...patience,
      // Node loads the releases as it would for a user.
      server: { deps: { external: [/\/dist\//] } },
    },
  ];
}
