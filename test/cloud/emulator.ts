import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { freePort } from '../../shared/testing/postgres.ts';
import { pythonEnvironment } from '../support/python.ts';
import { signalGroup } from './programs.ts';
import { until } from './steps.ts';

const requirements = join(import.meta.dirname, 'requirements.txt');

export interface Emulator {
  readonly endpoint: string;
  /** Its output, if we started it. */
  log(): string;
  stop(): Promise<void>;
}

/**
 * The emulator at the given endpoint, or a MiniStack of our own on a free port of this machine.
 *
 * Unlike AWS, MiniStack enforces no IAM permissions, and makes no metrics from logs. It accepts unknown buses, invalid
 * JSON, and batch responses with unknown ids. It gives FIFO records no group id, and limits messages to 256 KiB. It
 * reports every resource as updated after any change, and deletes nothing when a stack is destroyed.
 */
export async function startEmulator(endpoint: string | undefined): Promise<Emulator> {
  if (endpoint !== undefined) {
    refuseAws(endpoint);
    await until(`something answers at ${endpoint}`, 60, () => answers(endpoint));
    return { endpoint, log: () => '', stop: async () => {} };
  }
  const python = join(pythonEnvironment('relaybox-cloud', requirements), 'python');
  const port = await freePort();
  // Keep temporary files in a folder that we remove afterwards.
  const own = mkdtempSync(join(tmpdir(), 'relaybox-emulator-'));
  const logFile = join(own, 'log');
  const log = openSync(logFile, 'w');
  const child = spawn(python, ['-m', 'ministack'], {
    // A separate process group lets us stop its functions along with it.
    detached: true,
    stdio: ['ignore', log, log],
    env: environment(port, own),
  });
  closeSync(log);
  // Stop the emulator however this process exits.
  const endWithUs = () => signalGroup(child.pid, 'SIGKILL');
  process.once('exit', endWithUs);
  const ours = `http://127.0.0.1:${port}`;
  const emulator = {
    endpoint: ours,
    log: () => readFileSync(logFile, 'utf8'),
    async stop() {
      await stop(child);
      process.off('exit', endWithUs);
      rmSync(own, { recursive: true, force: true });
    },
  };
  try {
    await until('MiniStack answers', 300, async () => {
      if (child.exitCode !== null) throw new Error(`MiniStack failed to start:\n${emulator.log()}`);
      return await answers(`${ours}/_ministack/health`);
    });
  } catch (error) {
    await emulator.stop();
    throw error;
  }
  return emulator;
}

const AWS_DOMAINS = /\.(?:amazonaws\.(?:com|com\.cn|eu)|amazonwebservices\.com\.cn|aws)\.?$/;

export function refuseAws(endpoint: string): void {
  if (AWS_DOMAINS.test(new URL(endpoint).hostname))
    throw new Error(`${endpoint} is not an emulator. To test on AWS, pass --aws.`);
}

/** True for any HTTP response. */
async function answers(url: string): Promise<true | undefined> {
  return await fetch(url).then(
    () => true,
    () => undefined,
  );
}

/** MiniStack hands its own environment on to the functions, so it gets no variable that a user would lack. */
function environment(port: number, folder: string): Record<string, string> {
  return {
    // The first Node on the path runs the functions, so put ours there.
    PATH: [dirname(process.execPath), process.env['PATH'] ?? ''].join(':'),
    // A profile in the caller's home could make the SDK ignore the endpoint that MiniStack gives it.
    HOME: folder,
    TMPDIR: folder,
    AWS_EC2_METADATA_DISABLED: 'true',
    PYTHONUNBUFFERED: '1',
    BIND_HOST: '127.0.0.1',
    GATEWAY_PORT: String(port),
    LAMBDA_EXECUTOR: 'local',
    IOT_MTLS_ENABLED: '0',
  };
}

async function stop(child: ChildProcess): Promise<void> {
  const ended = new Promise<void>((resolve) => {
    if (child.pid === undefined || child.exitCode !== null || child.signalCode !== null) resolve();
    else child.once('exit', () => resolve());
  });
  signalGroup(child.pid, 'SIGTERM');
  const late = setTimeout(() => signalGroup(child.pid, 'SIGKILL'), 5000);
  await ended;
  clearTimeout(late);
  // A function's process may have outlived the emulator.
  signalGroup(child.pid, 'SIGKILL');
}
