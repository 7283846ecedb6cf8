import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { cliMain } from '../support/cli.ts';

it.runIf(process.platform === 'linux').for(['find jane', 'trace jane', 'list --key jane'])(
  'hides the values of "%s" from the list of processes',
  async (line) => {
    const silent = createServer((socket) => socket.on('error', () => {}).resume()).listen(0, '127.0.0.1');
    await once(silent, 'listening');
    const { port } = silent.address() as AddressInfo;
    const args = line.split(' ');
    const child = spawn(process.execPath, [cliMain(), ...args], {
      env: { RELAYBOX_DATABASE_URL: `postgres://app@127.0.0.1:${port}/app` },
    });
    onTestFinished(() => {
      child.kill();
      silent.close();
    });
    await once(silent, 'connection');
    const shown = readFileSync(`/proc/${child.pid}/cmdline`, 'utf8');
    expect(shown.replaceAll('\0', '')).toBe(`relaybox ${args[0]}`);
  },
);
