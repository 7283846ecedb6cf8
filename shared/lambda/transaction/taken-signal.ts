/** A handler that has read its `signal` may have stopped on it, and left work out. One that has not, cannot have. */

/** An attempt's signal, and whether the application has read it. */
export interface OfferedSignal {
  readonly signal: AbortSignal;
  taken: boolean;
}

const OFFER = Symbol('offered signal');

/** All tools share this getter. V8 would keep a getter of their own, and its messages, until its next full collection. */
const SIGNAL: PropertyDescriptor = {
  enumerable: true,
  configurable: true,
  get(this: { readonly [OFFER]: OfferedSignal }): AbortSignal {
    this[OFFER].taken = true;
    return this[OFFER].signal;
  },
  /** A wrapper may replace it, as with one from `AbortSignal.any`. */
  set(this: object, value: unknown): void {
    Object.defineProperty(this, 'signal', { value, enumerable: true, configurable: true, writable: true });
  },
};

/** Adds `signal` to the tools. Relaybox itself must not spread the result, because that reads it. */
export function withSignal<Tools extends object>(
  tools: Tools,
  offer: OfferedSignal,
): Tools & { readonly signal: AbortSignal } {
  Object.defineProperty(tools, OFFER, { value: offer });
  return Object.defineProperty(tools, 'signal', SIGNAL) as Tools & { readonly signal: AbortSignal };
}
