import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import * as fc from 'fast-check';
import { expect, onTestFinished, test } from 'vitest';
import { bundleHandler } from '../../../infra/constructs/bundling/bundler.ts';
import { FunctionHost } from '../../../local/processes/host.ts';
import { LiveApp } from '../../../local/running/live-app.ts';
import { LONG_MS } from '../../support/patience.ts';
import { projectFolder } from '../../support/project-folder.ts';

const NAMES = ['a', 'b'];
const save = fc.record({
  file: fc.constantFrom(...NAMES, 'shared'),
  broken: fc.constantFrom(false, false, true),
  imports: fc.boolean(),
});
const step = fc.oneof(
  save,
  save,
  fc.constantFrom('a synth bundles', 'the stack changes'),
  fc.constant('the synth ends'),
);
const series = await fc.sample(fc.array(step, { minLength: 20, maxLength: 20 }), { seed: 11, numRuns: 4 });

async function start(cleanup, app) {
  const host = new FunctionHost();
  cleanup.defer(() => host.stop());
  for (const spec of app.functions) await host.add(spec);
  return { app, host };
}

test.each(series.map((steps) => [steps]))('the last save that bundled runs, in series %#', async (steps) => {
  const scratch = projectFolder({});
  const pathOf = (file: string) => join(scratch, `${file}.ts`);
  const disk = {};
  const expected = {};
  const bundles = (name: string) => !disk[name].broken && !(disk[name].imports && disk['shared'].broken);
  function write(file: string, version: number, broken = false, imports = true) {
    disk[file] = { version, broken, imports };
    const handler = `${imports ? "import shared from './shared.ts'" : 'const shared = null'};
      export const handler = async () => [${version}, shared, process.env.STACK];`;
    writeFileSync(
      pathOf(file),
      broken ? 'const =' : file === 'shared' ? `export default ${version}` : handler,
    );
    for (const name of NAMES.filter((each) => disk[each] && bundles(each)))
      expected[name] = [disk[name].version, disk[name].imports ? disk['shared'].version : null];
  }
  function synth(STACK: string) {
    const functions = NAMES.map((name) => {
      const asset = mkdtempSync(join(scratch, 'asset.'));
      const recipe = {
        entry: pathOf(name),
        bundling: {},
        sources: bundleHandler(pathOf(name), asset).sources,
      };
      return {
        name,
        entry: join(asset, 'index.mjs'),
        recipe,
        asset: { folder: asset, cpu: 'x64' },
        env: { STACK },
        timeoutMs: LONG_MS,
        cold: true,
      };
    });
    return { functions, migrations: [], atDeploy: [] };
  }

  for (const file of ['shared', ...NAMES]) write(file, -1);
  let [written, running] = ['first', 'first'];
  let assembly = synth(written);
  const live = new LiveApp({ read: () => assembly, prepare: async () => start, scratch, say: () => {} });
  onTestFinished(() => live.stop());
  await live.load({ ifChanged: false });
  for (const [place, next] of steps.entries()) {
    // The test does not wait for a save, because the request must.
    if (typeof next === 'object') {
      write(next.file, place, next.broken, next.imports);
      void live.save(pathOf(next.file));
    } else if (next === 'the synth ends') {
      await live.load({ ifChanged: true });
      running = assembly.functions[0].env.STACK;
    } else {
      if (next === 'the stack changes') written = String(place);
      if (NAMES.every(bundles)) assembly = synth(written);
    }
    for (const name of NAMES)
      expect(await live.serve(({ host }) => host.invoke(name, {})), `step ${place}`).toEqual([
        ...expected[name],
        running,
      ]);
  }
});

test("an event waits for its own function's bundle, and for no other", async () => {
  const source = (version: number) => `export const handler = async () => ${version};`;
  const scratch = projectFolder({
    'quick/index.mjs': source(1),
    'slow/index.mjs': source(1),
    // The project's own esbuild bundles a function. This one waits until the test lets it go on.
    'slow/node_modules/esbuild/index.js': `const real = require(${JSON.stringify(resolve('node_modules/esbuild'))});
      exports.build = async (options) => {
        while (!require('node:fs').existsSync(__dirname + '/go')) await new Promise((go) => setTimeout(go, 20));
        return real.build(options);
      };`,
  });
  const entryOf = (name: string) => join(scratch, name, 'index.mjs');
  const functions = ['quick', 'slow'].map((name) => {
    const recipe = { entry: entryOf(name), bundling: {}, sources: [entryOf(name)] };
    return { name, entry: entryOf(name), recipe, env: {}, timeoutMs: LONG_MS };
  });
  const read = () => ({ functions, migrations: [], atDeploy: [] });
  const live = new LiveApp({ read, prepare: async () => start, scratch, say: () => {} });
  onTestFinished(() => live.stop());
  const { host } = await live.load({ ifChanged: false });

  for (const name of ['slow', 'quick']) {
    writeFileSync(entryOf(name), source(2));
    void live.save(entryOf(name));
  }
  expect(await live.serve(() => host.invoke('quick', {}))).toBe(2);
  // A queue's trigger calls the host directly.
  const slow = host.invoke('slow', {});
  mkdirSync(join(scratch, 'slow/node_modules/esbuild/go'));
  expect(await slow).toBe(2);
});
