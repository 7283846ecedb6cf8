import { fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { buildSync } from 'esbuild';
import { buildOptions, bundleHandler } from '../../../infra/constructs/bundling/bundler.ts';
import { LAZY_SOURCE_MAP } from '../../../infra/constructs/bundling/lazy-source-map.ts';
import { DEFAULT_MB, lambdaFlags } from '../lambda.ts';
import type { Backlog, Progress } from '../programs/backlog/serve.ts';
import type { Speed } from '../report.ts';
import type { Bench } from '../scenario.ts';

/** Has a worker's process handle one backlog. */
export type RunBacklog = (backlog: Backlog) => Promise<Speed>;

/** Bundles a file of `programs/backlog/`, and starts it. */
export function startWorker(
  bench: Bench,
  program: 'relaybox' | 'relaybox-schedules' | 'pg-boss' | 'pg-boss-schedules' | 'graphile',
  variables: NodeJS.ProcessEnv,
): RunBacklog {
  const folder = temporaryFolder(bench);
  const bundle = join(folder, 'index.mjs');
  if (program.startsWith('relaybox')) bundleRelaybox(`backlog/${program}`, folder);
  else bundlePeer(`backlog/${program}`, bundle);
  return startProcess(bench, bundle, variables, DEFAULT_MB.handler);
}

export function temporaryFolder(bench: Bench): string {
  const folder = mkdtempSync(join(tmpdir(), 'relaybox-bench-'));
  bench.defer(() => rmSync(folder, { recursive: true }));
  return folder;
}

/** Bundles a file of `programs/` as the construct does. */
export function bundleRelaybox(program: string, folder: string): void {
  bundleHandler(entryOf(program), folder, { banner: LAZY_SOURCE_MAP });
}

/** Leaves out `keepNames`, which costs time. Only Relaybox needs it. */
export function bundlePeer(program: string, outfile: string): void {
  const options = buildOptions(entryOf(program), outfile, {
    sourceMap: false,
    externalModules: ['typescript'],
  });
  buildSync({ ...options, keepNames: false });
}

function entryOf(program: string): string {
  return join(import.meta.dirname, `../programs/${program}.ts`);
}

/** Starts a bundle that calls `serve`, in its own folder, with Lambda's flags for this much memory. */
export function startProcess(
  bench: Bench,
  bundle: string,
  variables: NodeJS.ProcessEnv,
  megabytes: number,
): RunBacklog {
  const child = fork(bundle, {
    cwd: dirname(bundle),
    env: { AWS_EC2_METADATA_DISABLED: 'true', ...variables },
    execArgv: lambdaFlags(megabytes),
    stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
  });
  const exit = once(child, 'exit');
  bench.defer(() => child.kill('SIGKILL') && exit);

  return (backlog) =>
    new Promise((resolve, reject) => {
      const { count } = backlog;
      let tripsBefore = 0;
      let speed: Speed;
      child.removeAllListeners('message').on('message', (progress: Progress) => {
        const trips = bench.network.trips();
        if (progress === 'started') tripsBefore = trips;
        else if (progress === 'done') resolve(speed);
        else
          speed = {
            perSecond: (count * 1000) / progress.ms,
            cpuMs: progress.cpuMs / count,
            trips: (trips - tripsBefore) / count,
          };
      });
      exit.then(() => reject(new Error(`The process of ${bundle} has ended.`)), reject);
      child.send(backlog);
    });
}
