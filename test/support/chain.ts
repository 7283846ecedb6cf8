import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { onTestFinished } from 'vitest';

/** True for a write that has a BEGIN behind a COMMIT. A BEGIN by itself is a simple query, whose type is Q. */
export const isChained = (request: Buffer | string) =>
  /^[^Q].*BEGIN ISOLATION.*SHOW transaction_read_only/s.test(request.toString('latin1'));

/** Splits what PostgreSQL has sent into its messages. An incomplete one is left out. */
export function messagesOf(answer: Buffer): Buffer[] {
  const messages: Buffer[] = [];
  for (let at = 0; at + 5 <= answer.length;) {
    const end = at + 1 + answer.readInt32BE(at + 1);
    if (end > answer.length) break;
    messages.push(answer.subarray(at, end));
    at = end;
  }
  return messages;
}

/** How many of an answer's messages it takes to confirm the COMMIT. */
export const upToCommit = (messages: readonly Buffer[]) =>
  messages.findIndex((message) => message.includes('COMMIT')) + 1;

/** A proxy on loopback that records the requests, and can damage a chained write or its answer. */
export async function chainProxy(target: string) {
  const to = new URL(target);
  const sockets = new Set<Socket>();
  const proxy = {
    url: '',
    requests: [] as string[],
    chained: () => proxy.requests.filter(isChained).length,
    rollbacks: () => proxy.requests.filter((request) => request.endsWith('ROLLBACK\0')).length,
    /** Changes a chained write in place. */
    spoil: undefined as ((request: Buffer) => void) | undefined,
    /** Gets the whole answer to a chained write. If it returns a number, only so many messages pass. */
    shorten: undefined as ((messages: Buffer[]) => number | undefined) | undefined,
    /** What follows a shortened answer. */
    afterwards: 'cut' as 'cut' | 'silence',
  };
  const server = createServer({ noDelay: true }, (client) => {
    const upstream = connect({ port: Number(to.port), host: to.hostname, noDelay: true });
    let held: Buffer | undefined;
    let silent = false;
    for (const socket of [client, upstream]) sockets.add(socket.on('error', () => undefined));
    client.on('close', () => upstream.destroy());
    upstream.on('close', () => client.end());
    client.on('data', (request: Buffer) => {
      proxy.requests.push(request.toString('latin1'));
      if (isChained(request)) {
        if (proxy.shorten) held = Buffer.alloc(0);
        proxy.spoil?.(request);
      }
      upstream.write(request);
    });
    upstream.on('data', (answer: Buffer) => {
      if (silent) return;
      if (held === undefined) return void client.write(answer);
      held = Buffer.concat([held, answer]);
      const messages = messagesOf(held);
      if (messages.at(-1)?.toString('latin1', 0, 1) !== 'Z') return;
      held = undefined;
      const count = proxy.shorten?.(messages);
      client.write(Buffer.concat(messages.slice(0, count)));
      silent = count !== undefined;
      if (silent && proxy.afterwards === 'cut') upstream.destroy();
    });
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  proxy.url = Object.assign(new URL(target), { port: (server.address() as AddressInfo).port }).href;
  onTestFinished(async () => {
    for (const socket of sockets) socket.destroy();
    await new Promise((resolve) => server.close(resolve));
  });
  return proxy;
}
