import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { bundleHandler } from '../../../infra/constructs/bundler.ts';

/** As on Lambda, init ends when the import does. Work that is still pending then counts for the invocation. */
const COLD_START = `const cpuMs = () => (process.cpuUsage().user + process.cpuUsage().system) / 1000;
  const started = cpuMs();
  const { handler } = await import('./index.mjs');
  const imported = cpuMs();
  await handler(JSON.parse(process.argv[1]));
  console.log(JSON.stringify({ init: imported - started, invocation: cpuMs() - imported }));
  process.exit();`;

/** Invokes a function once, in a new process. Returns the milliseconds of CPU time. */
export type ColdStart = (
  event: object,
  env: NodeJS.ProcessEnv,
) => Promise<{ init: number; invocation: number }>;

/** Bundles a file of `programs/` into `folder`, as `handlerCode` does. */
export function coldStart(program: string, folder: string): ColdStart {
  const cwd = join(folder, program);
  bundleHandler(join(import.meta.dirname, `../programs/${program}.ts`), cwd);
  return async (event, env) => {
    const flags = ['--input-type=module', '-e', COLD_START, JSON.stringify(event)];
    const { stdout } = await promisify(execFile)(process.execPath, flags, { cwd, env });
    return JSON.parse(stdout.trim().split('\n').at(-1) ?? '');
  };
}
