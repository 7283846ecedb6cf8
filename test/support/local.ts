import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { expect, inject, onTestFinished } from 'vitest';
import { SLIPS } from './slips.ts';

const main = fileURLToPath(new URL('../../cli/main.ts', import.meta.url));

/** A test that makes one of these on purpose clears the output. */
const MISTAKES = /will be missing on Lambda|outside tx|WARNING: Once they are deployed/;

/** Starts `relaybox local`, for the length of the test at most. */
export function local(
  args: readonly string[],
  cwd = process.cwd(),
  cli = main,
  env: NodeJS.ProcessEnv = { ...process.env, RELAYBOX_LOCAL_POSTGRES_URL: inject('postgresUrl') },
) {
  const child = spawn(process.execPath, [cli, 'local', ...args], {
    env,
    cwd,
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  onTestFinished(() => void child.kill('SIGKILL'));
  const output = { text: '' };
  // The examples and Relaybox's own functions all run through here.
  onTestFinished(() => expect(output.text).not.toMatch(MISTAKES));
  onTestFinished(() => expect(output.text).not.toMatch(SLIPS));
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (chunk) => {
      output.text += String(chunk);
    });
  }
  const ended = once(child, 'close').then(([code]) => code as number | null);
  const says = async (pattern: RegExp): Promise<RegExpExecArray> => {
    const end = Date.now() + 180_000;
    for (;;) {
      const found = pattern.exec(output.text);
      if (found) return found;
      if (Date.now() > end || child.exitCode !== null)
        throw new Error(`it never said ${pattern}: ${output.text}`);
      await sleep(50);
    }
  };
  return { child, ended, says, output };
}
