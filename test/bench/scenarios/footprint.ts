import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { startSqs } from '../../../local/sqs.ts';
import { bundle } from '../../../scripts/build-functions.ts';
import { poolFor } from '../contenders/backlog.ts';
import { fillOutbox } from '../contenders/relay.ts';
import { ratio, type Scenario } from '../scenario.ts';

const IMPORT = `const started = performance.now();
  await import('./index.mjs');
  console.log(performance.now() - started);`;

// On Linux, maxRSS starts at the parent's size.
const DRAIN = `await (await import('./index.mjs')).handler({});
  const status = await (await import('node:fs/promises')).readFile('/proc/self/status', 'utf8').catch(() => '');
  console.log((/VmHWM:\\s*(\\d+)/.exec(status)?.[1] ?? process.resourceUsage().maxRSS) / 1024);
  process.exit();`;

/** The heap limits that Lambda's Node.js runtime sets at 128 MB. */
const SMALLEST_LAMBDA = {
  AWS_LAMBDA_FUNCTION_MEMORY_SIZE: '128',
  NODE_OPTIONS: '--max-semi-space-size=6 --max-old-space-size=116',
};

/** The deployed relay bundle in a new process: how long its import takes, and how much memory large messages need. */
export const scenario: Scenario = async (bench) => {
  const folder = await mkdtemp(join(tmpdir(), 'relaybox-bench-'));
  bench.defer(() => rm(folder, { recursive: true }));
  await bundle('postgres', 'functions/outbox-relay/index.ts', join(folder, 'relay'));
  await bundle('postgres', 'test/bench/contenders/drivers.ts', join(folder, 'drivers'));
  const measure = async (name: string, program: string, env = {}) => {
    const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program], {
      cwd: join(folder, name),
      env,
    });
    return Number(stdout.trim().split('\n').at(-1));
  };

  const imports = await bench.compare(
    { title: 'Importing the bundle', unit: 'ms', rounds: bench.size({ smoke: 1, quick: 15, full: 40 }) },
    { Relaybox: () => measure('relay', IMPORT), 'pg and the SQS client': () => measure('drivers', IMPORT) },
  );
  bench.goal(
    "The relay's import time, compared with importing only pg and the SQS client",
    ratio(imports.Relaybox, imports['pg and the SQS client']),
    'at most',
    1.15,
  );

  const url = await bench.database();
  const admin = poolFor(bench, url);
  const sqs = await startSqs();
  bench.defer(() => sqs.stop());
  const queue = await sqs.createQueue('orders');
  const messages = bench.size({ smoke: 3, quick: 100, full: 400 });
  await fillOutbox(admin, messages, { body: JSON.stringify('x'.repeat(1024 * 1023)) });
  const peak = await measure('relay', DRAIN, {
    ...SMALLEST_LAMBDA,
    AWS_REGION: 'us-east-1',
    AWS_ACCESS_KEY_ID: 'bench',
    AWS_SECRET_ACCESS_KEY: 'bench',
    AWS_ENDPOINT_URL_SQS: sqs.endpoint,
    RELAYBOX_DATABASE_URL: url,
    RELAYBOX_DESTINATIONS: JSON.stringify({ orders: { type: 'sqs', url: queue.url } }),
  });
  assert.equal((await sqs.depth(queue)).ready, messages);
  bench.goal('Peak resident memory (MB) of a 128 MB relay draining 1 MiB messages', peak, 'at most', 128);
};
