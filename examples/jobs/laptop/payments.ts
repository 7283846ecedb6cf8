import { once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';

/** The cards whose bank takes its time. */
const PENDING_CHECKS = new Map([
  ['slow', 2],
  ['stuck', Infinity],
]);

/** Plays the payment service, on the laptop and in the tests. */
export class Payments {
  /** The invoice of each charge, by its idempotency key. */
  readonly charges = new Map<string, string>();
  isDown = false;
  /** How many more checks of an invoice's charge are answered with "pending". */
  readonly #pending = new Map<string, number>();

  readonly #server = createServer(async (request, response) => {
    response.writeHead(await this.#answer(request).catch(() => 400)).end();
  });

  /** Returns the service's URL. */
  async start(port = 0): Promise<string> {
    await once(this.#server.listen(port, '127.0.0.1'), 'listening');
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  async stop(): Promise<void> {
    await once(this.#server.close(), 'close');
  }

  async #answer(request: IncomingMessage): Promise<number> {
    if (this.isDown) return 503;
    if (request.method === 'POST') return await this.#charge(request);
    return this.#check(decodeURIComponent(request.url?.split('/').at(-1) ?? ''));
  }

  #check(invoiceId: string): number {
    const left = this.#pending.get(invoiceId) ?? 0;
    this.#pending.set(invoiceId, left - 1);
    return left > 0 ? 202 : 200;
  }

  async #charge(request: IncomingMessage): Promise<number> {
    const { invoiceId, card } = (await json(request)) as { invoiceId: string; card: string };
    const key = request.headers['idempotency-key'];
    if (typeof key !== 'string') return 400;
    if (card === 'expired') return 402;
    if (this.charges.has(key)) return this.#check(invoiceId);
    this.charges.set(key, invoiceId);
    this.#pending.set(invoiceId, PENDING_CHECKS.get(card) ?? 0);
    if (PENDING_CHECKS.has(card)) return 202;
    // The worst kind of failure: the money is taken, and the caller gets an error.
    return card === 'flaky' ? 504 : 201;
  }
}
