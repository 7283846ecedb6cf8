import { cpSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { expect, inject, it } from 'vitest';
import { readApp } from '../../local/assembly/read-app.ts';
import { readStacks } from '../../local/assembly/stacks.ts';
import manifest from '../../package.json' with { type: 'json' };
import { emptyProject, npmInstall, outsideEnv, pinned, run } from './outside.ts';

const { folder, tarball, full } = inject('outside');
const tools = join(full, 'node_modules/.bin');
const cdk = join(tools, 'cdk');
const synth = [cdk, 'synth', '--quiet', '--no-notices'];

function copy(project: string, files: Record<string, string>): void {
  // A project from `cdk init` is CommonJS, and middy needs an ES module. So the functions are .mts files.
  const functions = ['order-placed.mts', 'place-order.mts'].map(
    (name) => [name, `functions/${name}`] as const,
  );
  for (const [from, to] of [...functions, ...Object.entries(files)])
    cpSync(`test/package/cdk/${from}.txt`, join(project, to));
}

// The shop's tests cover npm and pnpm.
it.concurrent('yarn installs it, and the stack synthesises', async () => {
  const project = join(folder, 'yarn');
  copy(project, { 'app.ts': 'app.ts', 'stack.ts': 'stack.ts' });
  // Yarn looks up the packages that aws-cdk-lib bundles, and this one's version is unpublished.
  const resolutions = { '@aws/cloudformation-validate': '1.9.0-beta' };
  writeFileSync(
    join(project, 'package.json'),
    JSON.stringify({ private: true, type: 'module', resolutions }),
  );
  writeFileSync(join(project, 'cdk.json'), JSON.stringify({ app: 'node app.ts' }));
  const env = {
    PATH: [tools, outsideEnv.PATH].join(delimiter),
    npm_config_registry: (await run('.', ['npm', 'config', 'get', 'registry'])).trim(),
    // Yarn caches a tarball by name and version, so a shared cache would install an earlier build.
    YARN_CACHE_FOLDER: join(folder, 'yarn-cache'),
  };
  await run(
    project,
    ['yarn', 'add', `file:${tarball}`, ...pinned('@middy/core', 'aws-cdk-lib', 'constructs', 'esbuild')],
    env,
  );
  await run(project, synth, env);
  expectDeployable(project);
});

it.concurrent('a project from `cdk init` synthesises, also under jest, with its default settings', async () => {
  // Nested, to use the shared install. The dot hides it from the shop's compiler and watcher.
  const project = join(full, '.init', 'shop');
  mkdirSync(project, { recursive: true });
  await run(project, [cdk, 'init', 'app', '--language', 'typescript', '--generate-only', '--no-notices']);
  copy(project, { 'stack.ts': 'lib/shop-stack.ts', 'shop.test.ts': 'test/shop.test.ts' });
  // NodejsFunction needs a lock file, and the template's `typeRoots` does not look in parent folders.
  cpSync(join(full, 'package-lock.json'), join(project, 'package-lock.json'));
  mkdirSync(join(project, 'node_modules'));
  symlinkSync(join(full, 'node_modules/@types'), join(project, 'node_modules/@types'), 'junction');
  await run(project, synth);
  expectDeployable(project);
  const output = await run(project, ['npm', 'test', '--silent', '--', '--json']);
  expect(JSON.parse(output)).toMatchObject({ numPassedTests: 1 });
});

it.each(['aws-cdk-lib@2.278.0', 'constructs@10.4.2', '@prisma/adapter-pg@6.19.3'])(
  'npm refuses to install it beside %s',
  async (old) => {
    const project = emptyProject(join(folder, old.replaceAll('/', '-')));
    const resolve = [...npmInstall, '--package-lock-only', '--save-exact'];
    await run(project, [...resolve, old]);
    await expect(run(project, [...resolve, tarball])).rejects.toThrow('ERESOLVE');
  },
);

it.concurrent('the oldest CDK of the peer range synthesises the stack, and `relaybox local` reads it', async () => {
  const project = join(folder, 'oldest-cdk');
  copy(project, { 'app.ts': 'app.ts', 'stack.ts': 'stack.ts' });
  writeFileSync(join(project, 'package.json'), JSON.stringify({ private: true, type: 'module' }));
  const oldest = (['aws-cdk-lib', 'constructs'] as const).map(
    (name) => `${name}@${manifest.peerDependencies[name].replace('^', '')}`,
  );
  await run(project, [
    ...npmInstall,
    '--save-exact',
    tarball,
    ...oldest,
    ...pinned('@middy/core', 'esbuild'),
  ]);
  await run(project, [process.execPath, 'app.ts'], { CDK_OUTDIR: 'cdk.out' });
  expectDeployable(project);

  const site = { sqsUrl: 'http://127.0.0.1:1', shared: false };
  const app = readApp(readStacks(join(project, 'cdk.out')), site, join(project, 'scratch'));
  expect(app.functions).toHaveLength(6);
  expect(app.pollers).toHaveLength(3);
  expect(app.migrations).toHaveLength(1);
  expect(app.atDeploy).toEqual([]);
  expect(app.skipped).toEqual([]);
});

/** The template has Relaybox's functions with their bundles, and the project's own handler with its code. */
function expectDeployable(project: string): void {
  const out = join(project, 'cdk.out');
  const template = JSON.parse(readFileSync(join(out, 'ShopStack.template.json'), 'utf8'));
  const types = Object.values<{ Type: string }>(template.Resources).map(({ Type }) => Type);
  expect(types).toContain('AWS::SQS::Queue');
  expect(types).toContain('AWS::Scheduler::Schedule');
  expect(Object.keys(template.Resources).filter((id) => id.startsWith('Undelivered'))).toHaveLength(2);
  const bundles = readdirSync(out)
    .filter((name) => name.startsWith('asset.'))
    .flatMap((name) =>
      readdirSync(join(out, name))
        .filter((file) => /^index\.m?js$/.test(file))
        .map((file) => readFileSync(join(out, name, file), 'utf8')),
    );
  // Relay, ingest, maintain and migrate, and the two of the project.
  expect(bundles.length).toBeGreaterThanOrEqual(6);
  expect(bundles.filter((code) => code.includes('invoices_of_the_shop'))).toHaveLength(1);
  expect(bundles.filter((code) => code.includes('orders_of_the_shop'))).toHaveLength(1);
}
