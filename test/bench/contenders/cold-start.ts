import { execFile } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { bundleHandler, type HandlerBundling } from '../../../infra/constructs/bundling/bundler.ts';
import { DEFAULT_MB, lambdaFlags } from '../lambda.ts';

/**
 * Stands in for Lambda's runtime. Init ends when the import does, so work that is still pending counts for the invocation.
 * Every name resolves to loopback, because the database is named as on RDS.
 */
const RUNTIME = `const cpuMs = () => (process.cpuUsage().user + process.cpuUsage().system) / 1000;
  const dns = process.getBuiltinModule('node:dns');
  const { lookup } = dns;
  dns.lookup = (name, ...rest) => lookup('127.0.0.1', ...rest);
  const { handler } = await import('./index.mjs');
  const initMs = cpuMs();
  await handler(JSON.parse(process.argv[2]), { awsRequestId: '1', getRemainingTimeInMillis: () => 300_000 });
  console.log(JSON.stringify({ initMs, totalMs: cpuMs() }));
  process.exit();`;

/** The CPU time from the start of a process to the end of init, and to its first answer. */
export interface ColdTimes {
  readonly initMs: number;
  readonly totalMs: number;
}

/** Invokes a function once, in a new process. */
export type ColdStart = (event: object, env: NodeJS.ProcessEnv) => Promise<ColdTimes>;

/** Bundles a file of `programs/cold/` into `folder`, as `handlerCode` does. */
export function coldStart(program: string, folder: string, bundling?: HandlerBundling): ColdStart {
  const cwd = join(folder, program);
  bundleHandler(join(import.meta.dirname, `../programs/cold/${program}.ts`), cwd, bundling);
  writeFileSync(join(cwd, 'runtime.mjs'), RUNTIME);
  return async (event, env) => {
    const node = [process.execPath, ...lambdaFlags(DEFAULT_MB.handler), 'runtime.mjs', JSON.stringify(event)];
    const [command = '', ...args] = onOneCore(node);
    const { stdout } = await promisify(execFile)(command, args, { cwd, env });
    return JSON.parse(stdout.trim().split('\n').at(-1) ?? '');
  };
}

/** Processes that start together on one core meet the same noise, so their ratio holds on a busy machine. */
function onOneCore(command: readonly string[]): readonly string[] {
  if (process.platform !== 'linux') return command;
  const [, core = '0'] = /Cpus_allowed_list:\s*(\d+)/.exec(readFileSync('/proc/self/status', 'utf8')) ?? [];
  return ['taskset', '-c', core, ...command];
}
