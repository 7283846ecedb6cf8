/** The operator's shell. bash, psql and relaybox are real. `aws` calls the emulator, and `sleep` moves its clock. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { json } from 'node:stream/consumers';
import { promisify } from 'node:util';
import {
  GetQueueAttributesCommand,
  PurgeQueueCommand,
  type QueueAttributeName,
  type SQSClient,
} from '@aws-sdk/client-sqs';
import type { Cleanup } from '../../local/cleanup.ts';
import { cliMain } from '../support/cli.ts';

export type Variables = Readonly<Record<string, string>>;
type Tool = (words: string[]) => Promise<string>;

export interface Terminal {
  /** Holds the commands, and the files that a script writes. */
  readonly folder: string;
  /** Returns what the script printed, with stderr last. It rejects if a command fails. */
  run(script: string, variables: Variables): Promise<string>;
}

/** Passes a command's words to this process, where the emulator runs. */
const FORWARD = `
const [url, ...words] = process.argv.slice(1);
require("node:http").request(url, { method: "POST", agent: false }, (response) => {
  process.exitCode = response.statusCode === 200 ? 0 : 1;
  response.pipe(process.exitCode ? process.stderr : process.stdout);
}).end(JSON.stringify(words));`;

export async function openTerminal(cleanup: Cleanup, sqs?: SQSClient): Promise<Terminal> {
  const folder = await mkdtemp(join(tmpdir(), 'relaybox-terminal-'));
  cleanup.defer(() => rm(folder, { recursive: true, force: true }));
  const install = (name: string, program: string) =>
    writeFile(join(folder, name), `#!/bin/sh\nexec "${process.execPath}" ${program} "$@"\n`, { mode: 0o755 });
  await install('relaybox', `"${resolve(cliMain())}"`);
  if (sqs) await install('aws', `-e '${FORWARD}' ${await serve(cleanup, awsOn(sqs))}`);
  await install('sleep', `-e '${FORWARD}' ${await serve(cleanup, skipTime(cleanup))}`);
  const PSQLRC = join(folder, 'psqlrc');
  await writeFile(PSQLRC, '');
  const { PATH, NODE_COMPILE_CACHE } = process.env;
  return {
    folder,
    async run(script, variables) {
      const env = { ...variables, PATH: `${folder}:${PATH}`, PSQLRC, NODE_COMPILE_CACHE };
      const { stdout, stderr } = await promisify(execFile)('bash', ['--norc', '-euc', script], {
        cwd: folder,
        env,
      });
      return stdout + stderr;
    },
  };
}

function awsOn(sqs: SQSClient): Tool {
  return async ([service, command, flag, QueueUrl, secondFlag, ...names]) => {
    const form = [service, command, flag, secondFlag].join(' ').trim();
    if (form === 'sqs purge-queue --queue-url') {
      await sqs.send(new PurgeQueueCommand({ QueueUrl }));
      return '';
    }
    if (form !== 'sqs get-queue-attributes --queue-url --attribute-names')
      throw new Error(`The rehearsal has no "aws ${form}".`);
    const AttributeNames = names as QueueAttributeName[];
    const { Attributes } = await sqs.send(new GetQueueAttributesCommand({ QueueUrl, AttributeNames }));
    return `${JSON.stringify({ Attributes }, null, 4)}\n`;
  };
}

/** The emulator measures its five minutes of deduplication with `Date.now()`. */
function skipTime(cleanup: Cleanup): Tool {
  const { now } = Date;
  let skippedMs = 0;
  Date.now = () => now() + skippedMs;
  cleanup.defer(async () => {
    Date.now = now;
  });
  return async ([seconds = '']) => {
    if (!/^\d+$/.test(seconds)) throw new Error('sleep needs a whole number of seconds.');
    skippedMs += Number(seconds) * 1000;
    return '';
  };
}

async function serve(cleanup: Cleanup, tool: Tool): Promise<string> {
  const server = createServer(async (request, response) => {
    try {
      response.end(await tool((await json(request)) as string[]));
    } catch (error) {
      response.writeHead(400).end(`${error}\n`);
    }
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  cleanup.defer(async () => server.close());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}
