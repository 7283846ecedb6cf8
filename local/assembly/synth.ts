import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { delimiter, resolve } from 'node:path';
import { text } from 'node:stream/consumers';
import { UsageError } from '../../shared/core/errors.ts';
import { readJsonFile } from '../../shared/core/outside-text.ts';
import type { Cleanup } from '../cleanup.ts';

export interface SynthOptions {
  /** The cloud assembly's folder. */
  readonly app: string;
  /** The shell command that rebuilds it. @default - `cdk synth`, if the working directory has a cdk.json */
  readonly synth?: string | undefined;
  readonly say: (line: string) => void;
}

/** Synthesises the app once. Does nothing if there is no command for that. */
export async function synthesise(
  cleanup: Cleanup,
  { app, say, synth = defaultSynth(app) }: SynthOptions,
): Promise<void> {
  if (synth === undefined) return;
  const stopping = new AbortController();
  cleanup.defer(async () => stopping.abort());
  say(`Running: ${synth}`);
  await run(synth, app, stopping.signal);
}

export function defaultSynth(app: string): string | undefined {
  if (!existsSync('cdk.json')) return undefined;
  return existsSync('node_modules/aws-cdk') ? `cdk synth --quiet --output "${app}"` : cdkJson('cdk.json').app;
}

function cdkJson(file: string): { readonly app?: string; readonly context?: object } {
  return existsSync(file) ? readJsonFile(file) : {};
}

async function run(command: string, app: string, signal: AbortSignal): Promise<void> {
  const env = {
    ...process.env,
    PATH: [resolve('node_modules/.bin'), process.env['PATH']].join(delimiter),
    // What the CDK's command line passes to an app, for a command that runs the app directly.
    CDK_OUTDIR: resolve(app),
    CDK_CONTEXT_JSON: JSON.stringify({ ...cdkJson('cdk.context.json'), ...cdkJson('cdk.json').context }),
  };
  const child = spawn(command, { shell: true, env, signal, stdio: ['ignore', 'pipe', 'pipe'] });
  // The compiler reports its errors on standard output.
  const [output, errors, [code]] = await Promise.all([
    text(child.stdout),
    text(child.stderr),
    once(child, 'close'),
  ]);
  if (code === 0) return;
  console.error(output + errors);
  throw new UsageError('The synth failed.');
}
