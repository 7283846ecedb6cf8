import type { Route } from '../../../scripts/cost/counts.ts';
import type { InvocationContext } from '../../../shared/lambda/runtime/invocation.ts';

export type FunctionName = 'producer' | 'importer' | 'relay' | 'ingest' | 'handler' | 'consumer' | 'maintain';

export type Invoke = (event: unknown, context: InvocationContext) => Promise<unknown>;

/** The producer's event. */
export interface Order {
  readonly messageType: string;
  readonly payload: { readonly n: number };
}

export interface Transaction {
  query(text: string, values: unknown[]): Promise<unknown>;
}

/** The application's part, which is the same on every route. */
export interface Shop {
  readonly route: Route;
  readonly messageTypes: readonly string[];
  placeOrder(tx: Transaction, order: Order): Promise<unknown>;
  /** The producer has nothing left to do but commit. */
  committing(order: Order): void;
  handle(tx: Transaction, payload: unknown): Promise<void>;
}
