import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import type { Access, Fields } from './aws.ts';
import { interruption } from './interruption.ts';

/** The caller's variables that a program may see. None of them names an account or a host. */
const INHERITED = ['TMPDIR', 'AWS_CA_BUNDLE', 'NODE_EXTRA_CA_CERTS', 'CDK_VALIDATION', 'NODE_COMPILE_CACHE'];

export interface Finished {
  /** Null if it was killed. */
  readonly code: number | null;
  readonly stdout: string;
  /** Both streams. */
  readonly output: string;
}

/**
 * Runs the CDK and the command line with exactly the given access. They get a home and an environment of their own,
 * because a profile, `~/.cdk.json` or an endpoint variable could lead them to another account.
 */
export class Programs {
  /** The programs' home and working folder. */
  readonly folder = mkdtempSync(join(tmpdir(), 'relaybox-cloud-'));
  readonly #access: Access;
  readonly #limitMs: number;

  constructor(access: Access, limitMinutes: number) {
    this.#access = access;
    this.#limitMs = limitMinutes * 60_000;
  }

  /** When this returns or throws, the program has ended, so it can create nothing behind the cleanup. */
  async run(file: string, args: readonly string[], more: Fields = {}, cwd = this.folder): Promise<Finished> {
    const env = { ...(await this.#environment()), ...more };
    interruption.throwIfAborted();
    // In a process group of its own, it does not get the terminal's Ctrl-C, and we can end its children too.
    const child = spawn(file, args, { cwd, env, detached: true, stdio: ['ignore', 'pipe', 'pipe'] });
    const kill = () => signalGroup(child.pid, 'SIGKILL');
    const late = setTimeout(kill, this.#limitMs);
    interruption.addEventListener('abort', kill);
    process.on('exit', kill);
    let [stdout, output] = ['', ''];
    child.stdout.setEncoding('utf8').on('data', (text: string) => {
      stdout += text;
      output += text;
    });
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      output += text;
    });
    try {
      await once(child, 'close');
    } finally {
      clearTimeout(late);
      interruption.removeEventListener('abort', kill);
      process.off('exit', kill);
    }
    interruption.throwIfAborted();
    if (child.signalCode) output += `\nEnded by ${child.signalCode}. The limit is ${this.#limitMs / 1000} s.`;
    return { code: child.exitCode, stdout, output };
  }

  clean(): void {
    rmSync(this.folder, { recursive: true, force: true });
  }

  async #environment(): Promise<NodeJS.ProcessEnv> {
    const { endpoint, region, credentials } = this.#access;
    const { accessKeyId, secretAccessKey, sessionToken } = await credentials();
    return {
      ...Object.fromEntries(INHERITED.map((name) => [name, process.env[name]])),
      PATH: [dirname(process.execPath), process.env['PATH']].join(delimiter),
      HOME: this.folder,
      AWS_ENDPOINT_URL: endpoint,
      AWS_ENDPOINT_URL_S3: endpoint,
      AWS_REGION: region,
      AWS_ACCESS_KEY_ID: accessKeyId,
      AWS_SECRET_ACCESS_KEY: secretAccessKey,
      AWS_SESSION_TOKEN: sessionToken,
      AWS_EC2_METADATA_DISABLED: 'true',
      // The CDK sends its telemetry to AWS, whatever the endpoint is.
      CDK_DISABLE_CLI_TELEMETRY: 'true',
      CDK_HOME: this.folder,
    };
  }
}

export function signalGroup(pid: number | undefined, signal: NodeJS.Signals): void {
  if (pid === undefined) return;
  try {
    process.kill(-pid, signal);
  } catch {
    // The group is gone.
  }
}
