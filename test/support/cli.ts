import { type ChildProcess, spawn } from 'node:child_process';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { fileURLToPath } from 'node:url';

const source = fileURLToPath(new URL('../../cli/main.ts', import.meta.url));

/** The command line's bundle, if this run has made one. It starts several times faster than the source. */
export const cliMain = (): string => process.env['RELAYBOX_TEST_CLI'] ?? source;

export interface CliRun {
  /** Null if a signal ended it. */
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
  /** The one line of JSON on stdout. */
  json(): unknown;
}

type Variables = Readonly<Record<string, string>>;

const HOST = fileURLToPath(new URL('cli-host.ts', import.meta.url));
const KEPT = Symbol.for('tests.cli');
const END = /\0(\d+)\0$/;

/** The process that ran the last command. It is global, so that the next file in this worker ends it. */
globalThis[KEPT] ??= {};
const kept: { idle?: { child: ChildProcess; setting: string } } = globalThis[KEPT];
function keep(next?: typeof kept.idle): void {
  if (kept.idle?.child.connected) kept.idle.child.disconnect();
  kept.idle = next;
}
keep();

const variables = (env: Variables) => ({
  PATH: process.env['PATH'],
  NODE_COMPILE_CACHE: process.env['NODE_COMPILE_CACHE'],
  ...env,
});

const runOf = (code: number | null, stdout: string, stderr: string): CliRun => ({
  code,
  stdout,
  stderr,
  json: () => JSON.parse(stdout),
});

/**
 * Runs the command line in another process, without a terminal. Starting Node takes most of a command's time, so a file's
 * commands share a process while their variables stay the same. `startNode` gives a command its own.
 */
export async function cli(args: readonly string[], env: Variables = {}): Promise<CliRun> {
  const setting = JSON.stringify([env, process.cwd()]);
  const child =
    kept.idle?.setting === setting && kept.idle.child.connected
      ? kept.idle.child
      : spawn(process.execPath, [HOST, cliMain()], {
          env: variables(env),
          stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
        });
  if (kept.idle?.child === child) kept.idle = undefined;

  const { promise, resolve, reject } = Promise.withResolvers<number | null>();
  const output = { stdout: '', stderr: '' };
  for (const stream of ['stdout', 'stderr'] as const)
    child[stream].setEncoding('utf8').on('data', (text) => {
      output[stream] += text;
      if (END.test(output.stdout) && END.test(output.stderr)) resolve(Number(END.exec(output.stdout)[1]));
    });
  child.once('error', reject).once('close', resolve).send(args);
  const code = await promise;

  for (const stream of [child.stdout, child.stderr]) stream.removeAllListeners('data');
  keep({ child: child.off('error', reject).off('close', resolve), setting });
  return runOf(code, output.stdout.replace(END, ''), output.stderr.replace(END, ''));
}

/** Starts Node with only these variables, and collects what it prints. */
export function startNode(args: readonly string[], env: Variables) {
  const child = spawn(process.execPath, args, { env: variables(env) });
  const output = { stdout: '', stderr: '' };
  for (const stream of ['stdout', 'stderr'] as const)
    child[stream].on('data', (chunk) => {
      output[stream] += String(chunk);
    });
  // The command may end before it reads.
  child.stdin.on('error', () => {});
  const ended = new Promise<CliRun>((resolve, reject) => {
    child.once('error', reject);
    child.once('close', (code) => resolve(runOf(code, output.stdout, output.stderr)));
  });
  return { child, ended, output };
}

/** A local server for Lambda's Invoke API, backed by a test's handler. */
export interface FakeLambda {
  /** Points the SDK at this server. */
  readonly env: Readonly<Record<string, string>>;
  stop(): Promise<void>;
}

/** If the handler throws, the server responds as Lambda does for a function error. */
export async function fakeLambda(
  handler: (name: string, payload: unknown) => Promise<unknown>,
): Promise<FakeLambda> {
  const server = createServer((request, response) => {
    void (async () => {
      let body = '';
      for await (const chunk of request) body += String(chunk);
      const name = decodeURIComponent(/functions\/([^/]+)\/invocations/.exec(request.url ?? '')?.[1] ?? '');
      if (name === 'absent') {
        response.writeHead(404, { 'x-amzn-errortype': 'ResourceNotFoundException' });
        response.end(JSON.stringify({ Message: 'Function not found: absent' }));
        return;
      }
      try {
        response.end(JSON.stringify(await handler(name, JSON.parse(body || '{}'))));
      } catch (error) {
        const { name: errorType, message: errorMessage } = error as Error;
        response.setHeader('x-amz-function-error', 'Unhandled');
        response.end(JSON.stringify({ errorType, errorMessage, trace: [] }));
      }
    })();
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const { port } = server.address() as AddressInfo;
  return {
    env: {
      AWS_ENDPOINT_URL_LAMBDA: `http://127.0.0.1:${port}`,
      AWS_REGION: 'eu-central-1',
      AWS_ACCESS_KEY_ID: 'test',
      AWS_SECRET_ACCESS_KEY: 'test',
      AWS_MAX_ATTEMPTS: '1',
    },
    stop: () =>
      new Promise((resolve) => {
        server.close(() => resolve());
        server.closeAllConnections();
      }),
  };
}
