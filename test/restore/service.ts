import { type ChildProcess, fork } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { type AddressInfo, connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { build } from 'esbuild';
import type { Cleanup } from '../../local/cleanup.ts';
import type { FunctionName } from './functions.ts';
import type { Server } from './server.ts';

type Reply = { readonly call?: string; readonly result?: unknown; readonly error?: string };

/** A bundle starts faster than the sources. */
export async function bundleFunctions(cleanup: Cleanup): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'relaybox-functions-'));
  cleanup.defer(() => rm(folder, { recursive: true, force: true }));
  const outfile = join(folder, 'functions.mjs');
  await build({
    entryPoints: [join(import.meta.dirname, 'functions.ts')],
    outfile,
    bundle: true,
    format: 'esm',
    platform: 'node',
    mainFields: ['module', 'main'],
    banner: { js: "const require = process.getBuiltinModule('module').createRequire(import.meta.url);" },
  });
  return outfile;
}

/** One service: its database, the address that leads there, and its functions. Their process is never replaced. */
export class Service {
  readonly original: Server;
  /** Where new connections go. Open ones stay where they are, as when a host name moves. */
  current: Server;
  readonly #calls = new Map<string | undefined, (reply: Reply) => void>();
  #process!: ChildProcess;

  constructor(server: Server) {
    this.original = server;
    this.current = server;
  }

  async start(cleanup: Cleanup, bundle: string, variables: NodeJS.ProcessEnv): Promise<this> {
    const env = { ...variables, RELAYBOX_DATABASE_URL: await this.#listen(cleanup) };
    // The process ends too soon for the optimising compilers to pay off.
    this.#process = fork(bundle, { env, execArgv: ['--max-opt=1', '--single-threaded-gc'], silent: true });
    for (const output of [this.#process.stdout, this.#process.stderr])
      output?.on('data', (lines) => console.error(String(lines).trimEnd()));
    const ended = once(this.#process, 'exit').then(() => {
      for (const answer of this.#calls.values()) answer({ error: 'The process has ended' });
    });
    cleanup.defer(() => {
      if (this.#process.connected) this.#process.disconnect();
      return ended;
    });
    await Promise.race([once(this.#process, 'message'), ended]);
    this.#process.on('message', (reply: Reply) => this.#calls.get(reply.call)?.(reply));
    return this;
  }

  async invoke(name: FunctionName, event: unknown): Promise<unknown> {
    const call = randomUUID();
    const { result, error } = await new Promise<Reply>((answer) => {
      this.#calls.set(call, answer);
      this.#process.send({ call, name, event }, (failure) => failure && answer({ error: failure.message }));
    });
    this.#calls.delete(call);
    if (error) throw new Error(error);
    return result;
  }

  async hasFinished(box: 'inbox' | 'outbox'): Promise<boolean> {
    const rows = await this.current.query(`SELECT FROM relaybox.${box}_messages WHERE state < 2 LIMIT 1`);
    return rows.length === 0;
  }

  async #listen(cleanup: Cleanup): Promise<string> {
    const address = createServer({ noDelay: true }, (client) => {
      const port = Number(new URL(this.current.url).port);
      pipeline(client, connect({ host: '127.0.0.1', port, noDelay: true }), client, () => undefined);
    });
    await once(address.listen(0, '127.0.0.1'), 'listening');
    cleanup.defer(async () => address.close());
    const url = new URL(this.current.urlOf('app'));
    url.port = String((address.address() as AddressInfo).port);
    return url.href;
  }
}
