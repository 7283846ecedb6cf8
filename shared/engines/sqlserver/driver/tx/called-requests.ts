import type { EventEmitter } from 'node:events';

/** The callback with which a request asks for its connection. */
export type Borrow<Connection = unknown> = (
  error: Error | null,
  connection?: Connection,
  config?: unknown,
) => void;

interface Call {
  readonly request: EventEmitter;
  /** Set once the call has a place in the queue. */
  resolve?: (borrow: Borrow | undefined) => void;
}

/**
 * The requests that have been called, but have not asked for the connection. mssql asks one pass of the event loop later.
 * A rollback to a savepoint would overtake such a request, whose write would then commit.
 */
export class CalledRequests {
  readonly #calls = new Set<Call>();

  /**
   * Call this after mssql's method, so that mssql's own `setImmediate` comes first. Resolves once the request has asked.
   */
  add(request: EventEmitter): Promise<void> {
    const call: Call = { request };
    this.#calls.add(call);
    return new Promise((asked) =>
      setImmediate(() => {
        this.#calls.delete(call);
        call.resolve?.(undefined);
        asked();
      }),
    );
  }

  /**
   * Gives each called request its place in the transaction's queue now. `asked` resolves to the request's callback when
   * mssql asks for the connection. It resolves to undefined if mssql refuses the request before that.
   */
  reserve(enqueue: (request: EventEmitter, asked: Promise<Borrow | undefined>) => void): void {
    for (const call of this.#calls) {
      if (call.resolve) continue;
      const { promise, resolve } = Promise.withResolvers<Borrow | undefined>();
      call.resolve = resolve;
      enqueue(call.request, promise);
    }
  }

  /** Passes the callback to the request's reserved place. Returns false if it has none. */
  useReserved(request: object, borrow: Borrow): boolean {
    for (const call of this.#calls) {
      if (call.request !== request) continue;
      this.#calls.delete(call);
      call.resolve?.(borrow);
      return call.resolve !== undefined;
    }
    return false;
  }
}
