import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { installLocalStack } from './install.ts';

/**
 * The shell of a reader who is logged in to AWS. A loopback server stands for that account, and records each call.
 * @param addresses what to type in place of a page's fixed hosts and ports
 */
export async function openTerminal(cwd: string, addresses: Readonly<Record<string, string>>) {
  const accountCalls: string[] = [];
  const account = createServer(({ method, url }, response) => {
    accountCalls.push(`${method} ${url}`);
    response.writeHead(403).end();
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void account.close());
  await once(account, 'listening');
  const env = environment((account.address() as AddressInfo).port);
  let functions = '';
  let outputs: RegExpExecArray[] = [];

  function fillIn(command: string): string {
    let typed = command;
    for (const [written, ours] of Object.entries(addresses)) typed = typed.replaceAll(written, ours);
    return typed.replace(/<(\w+)>/g, (_, wanted: string) => {
      const found = outputs.filter(([, name]) => name?.includes(wanted));
      expect(found, `the outputs named ${wanted}`).toHaveLength(1);
      return found[0]?.[2] ?? '';
    });
  }

  /** Starts a command in its own process group, which `interrupt` signals as Ctrl-C does. */
  function start(command: string) {
    const child = spawn('bash', ['-c', fillIn(functions + command)], {
      cwd,
      env,
      detached: true,
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    const output = { text: '' };
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', (chunk) => {
        output.text += chunk;
      });
    }
    const ended = once(child, 'close').then(([code]) => code as number | null);
    const interrupt = async () => {
      if (child.pid && child.exitCode === null && child.signalCode === null)
        process.kill(-child.pid, 'SIGINT');
      await ended;
    };
    onTestFinished(interrupt);
    return { output, ended, interrupt };
  }

  /** Returns what the command printed. Later commands know the function that it defined, or the outputs that it listed. */
  async function runOnce(command: string): Promise<string> {
    const { output, ended } = start(command);
    const code = await ended;
    console.log(`$ ${command}\n${output.text}`);
    expect(code, command).toBe(0);
    // curl succeeds even if the function has failed.
    expect(output.text).not.toMatch(/"errorMessage"|Refused to call/);
    if (/^\w+\(\)/.test(command)) functions += `${command}\n`;
    if (output.text.includes('Outputs:')) outputs = [...output.text.matchAll(/^\w+\.(\w+) = (\S+)$/gm)];
    return output.text;
  }

  /** LocalStack calls a stack complete just before it stores the outputs. The guide then says to deploy again. */
  async function run(command: string): Promise<string> {
    const printed = await runOnce(command);
    return command.includes('cdk deploy') && !printed.includes('Outputs:') ? runOnce(command) : printed;
  }

  return { start, run, accountCalls };
}

function environment(accountPort: number): NodeJS.ProcessEnv {
  const home = mkdtempSync(join(tmpdir(), 'home-'));
  return {
    // The AWS CLI is installed beside LocalStack.
    PATH: [dirname(installLocalStack()), process.env['PATH']].join(delimiter),
    HOME: home,
    TMPDIR: tmpdir(),
    NO_COLOR: '1',
    NODE_OPTIONS: `--require ${JSON.stringify(join(import.meta.dirname, 'stay-local.cjs'))}`,
    NODE_COMPILE_CACHE: process.env['NODE_COMPILE_CACHE'] ?? join(home, 'compiled'),
    AWS_ENDPOINT_URL: `http://127.0.0.1:${accountPort}`,
    AWS_ACCESS_KEY_ID: 'reader',
    AWS_SECRET_ACCESS_KEY: 'reader',
    AWS_REGION: 'eu-west-1',
    AWS_EC2_METADATA_DISABLED: 'true',
    CDK_DISABLE_CLI_TELEMETRY: 'true',
    CDK_DISABLE_VERSION_CHECK: '1',
    CDK_NOTICES: 'false',
    npm_config_offline: 'true',
    npm_config_update_notifier: 'false',
  };
}
