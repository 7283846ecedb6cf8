import { once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';

/** Plays the payment service, on the laptop and in the tests. */
export class Payments {
  /** The invoice of each charge, by its idempotency key. */
  readonly charges = new Map<string, string>();
  isDown = false;

  readonly #server = createServer(async (request, response) => {
    response.writeHead(await this.#charge(request).catch(() => 400)).end();
  });

  /** Returns the service's URL. */
  async start(port = 0): Promise<string> {
    await once(this.#server.listen(port, '127.0.0.1'), 'listening');
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  async stop(): Promise<void> {
    await once(this.#server.close(), 'close');
  }

  async #charge(request: IncomingMessage): Promise<number> {
    const { invoiceId, card } = (await json(request)) as { invoiceId: string; card: string };
    const key = request.headers['idempotency-key'];
    if (typeof key !== 'string') return 400;
    if (this.isDown) return 503;
    if (card === 'expired') return 402;
    if (this.charges.has(key)) return 200;
    this.charges.set(key, invoiceId);
    // The worst kind of failure: the money is taken, and the caller gets an error.
    return card === 'flaky' ? 504 : 201;
  }
}
