import { expect, onTestFinished } from 'vitest';
import { type CliRun, cliMain, startNode } from './cli.ts';
import { until } from './until.ts';

/** Node cannot open a terminal, and `script` differs between systems. So the pipes only say that they are one. */
const AS_TERMINAL = 'data:text/javascript,process.stdin.isTTY = process.stderr.isTTY = true';

/** Runs the command line for a person, who reads its question and then types. */
export function atTerminal(args: readonly string[], env: Readonly<Record<string, string>> = {}) {
  const { child, ended, output } = startNode(['--import', AS_TERMINAL, cliMain(), ...args], env);
  onTestFinished(() => void child.kill('SIGKILL'));
  async function sees(text: RegExp): Promise<string> {
    await until(
      () => output.stderr,
      (stderr) => text.test(stderr) || child.stderr.closed,
    );
    return text.exec(output.stderr)?.[0] ?? expect.fail(`It did not print ${text}: ${output.stderr}`);
  }
  function type(keys: string): Promise<CliRun> {
    child.stdin.end(keys);
    return ended;
  }
  return {
    ended,
    sees,
    type,
    question: () => sees(/Really .*(?= Type "yes")/),
    yes: () => type('yes\r'),
    interrupt: () => void child.kill('SIGINT'),
  };
}
