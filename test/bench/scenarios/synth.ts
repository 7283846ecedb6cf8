import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryFolder } from '../contenders/worker-process.ts';
import { say } from '../run.ts';
import { type Bench, ratio, type Scenario, upTo } from '../scenario.ts';

const ROOT = join(import.meta.dirname, '../../..');
const APP = join(ROOT, 'test/bench/programs/synth.ts');

const handlerOf = (n: number): string => `
  import { inboxHandler } from ${JSON.stringify(join(ROOT, 'shared/lambda/postgres/index.ts'))};
  export const handler = inboxHandler({ messageType: 'step.${n}' }, async (_, { tx }) => {
    await tx.query('INSERT INTO effects (n) VALUES (${n})');
  });`;

/** The CPU time of a synth, with `handlerCode` and with the CDK's own bundler. */
export const scenario: Scenario = async (bench) => {
  if (process.platform !== 'linux') return say("  Skipped, because only Linux shows esbuild's CPU time.");
  const folder = temporaryFolder(bench);
  for (const file of ['package.json', 'package-lock.json']) writeFileSync(join(folder, file), '{}');
  symlinkSync(join(ROOT, 'node_modules'), join(folder, 'node_modules'));
  await race(bench, folder, 'one handler', 1, 1.5);
  await race(bench, folder, '30 handlers', bench.size(30), 0.9);
};

async function race(bench: Bench, folder: string, what: string, count: number, limit: number): Promise<void> {
  const entries = upTo(count).map((n) => `step${n}.ts`);
  for (const [n, entry] of entries.entries()) writeFileSync(join(folder, entry), handlerOf(n));
  const [ours, theirs] = [`Relaybox, ${what}`, `\`NodejsFunction\`, ${what}`];
  const seconds = await bench.compare(3, {
    [ours]: async () => cpuSeconds(folder, 'handlerCode', entries),
    [theirs]: async () => cpuSeconds(folder, 'NodejsFunction', entries),
  });
  bench.record('synth', seconds);
  const against = ratio(seconds[ours] ?? [], seconds[theirs] ?? []);
  bench.limit(`CPU of a synth with ${what}, against \`NodejsFunction\``, against, 'at most', limit);
}

function cpuSeconds(cwd: string, bundler: string, entries: readonly string[]): number {
  const outdir = join(cwd, 'cdk.out');
  rmSync(outdir, { recursive: true, force: true });
  // A shell's settings for Go's garbage collector would replace Relaybox's.
  const { GOGC, GOMEMLIMIT, ...shell } = process.env;
  const env = {
    ...shell,
    CDK_VALIDATION: 'false',
    npm_config_offline: 'true',
    npm_config_update_notifier: 'false',
  };
  const printed = execFileSync(process.execPath, [APP, bundler, ...entries], {
    cwd,
    env,
    stdio: 'pipe',
    encoding: 'utf8',
  });
  assert.equal(readdirSync(outdir).filter((name) => name.startsWith('asset.')).length, entries.length);
  return Number(printed.trim().split('\n').at(-1)) / 1000;
}
