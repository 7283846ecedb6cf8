import { spawn } from 'node:child_process';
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

/** Runs the command line as a process of its own, without a terminal. */
export async function cli(
  args: readonly string[],
  env: Readonly<Record<string, string>> = {},
): Promise<CliRun> {
  const { child, ended } = startNode([cliMain(), ...args], env);
  child.stdin.end();
  return await ended;
}

/** Starts Node with only these variables, and collects what it prints. */
export function startNode(args: readonly string[], env: Readonly<Record<string, string>>) {
  const child = spawn(process.execPath, args, {
    env: { PATH: process.env['PATH'], NODE_COMPILE_CACHE: process.env['NODE_COMPILE_CACHE'], ...env },
  });
  const output = { stdout: '', stderr: '' };
  for (const stream of ['stdout', 'stderr'] as const)
    child[stream].on('data', (chunk) => {
      output[stream] += String(chunk);
    });
  // The command may end before it reads.
  child.stdin.on('error', () => {});
  const ended = new Promise<CliRun>((resolve, reject) => {
    child.once('error', reject);
    child.once('close', (code) => resolve({ code, ...output, json: () => JSON.parse(output.stdout) }));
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
