import type { Failure } from '../core/failure.ts';
import type { OutgoingMessage } from '../message/message.ts';

/** The limits of one call to a broker. */
export interface TransportLimits {
  /** Entries per call. */
  readonly entries: number;
  /** Bytes per call, all entries together, as `Prepared.bytes` counts them. */
  readonly callBytes: number;
  /** Whether a key's messages arrive in the order they were sent. */
  readonly ordered: boolean;
}

/** A message in the broker's format, with its size. */
export interface Prepared<Entry> {
  readonly entry: Entry;
  /** Bytes that count towards the call's limit: body, attributes, names. */
  readonly bytes: number;
}

/** What became of one entry of a call. */
export type SendOutcome = { readonly kind: 'published' } | Failure;

/**
 * Sends messages to one destination. To add a broker, implement this interface and pass it in `destinations`. The
 * relay logs any breach of the interface and treats it as a failed attempt.
 */
export interface Publisher<Entry = unknown> {
  readonly limits: TransportLimits;
  /** The broker's name in traces (`messaging.system`), such as `kafka`. @default 'relaybox' */
  readonly system?: string;

  /** Converts a message to the broker's format. Throws `Rejected` if the broker can never accept it. */
  prepare(message: OutgoingMessage): Prepared<Entry>;

  /**
   * Makes one call, and returns one outcome per entry, in the same order. Throws if the whole call fails. `signal`
   * aborts when the call's time is up. Several calls can run at once.
   */
  send(entries: readonly Entry[], options: { readonly signal: AbortSignal }): Promise<readonly SendOutcome[]>;

  /** Says what an error thrown by `send` or `verify` means. */
  classify(error: unknown): Failure;

  /**
   * Throws if the destination can't be used, which makes it unavailable. The relay calls this before its first send of
   * an invocation, and with `refresh` before each probe. Don't answer from a cache when `refresh` is set. It is a good
   * place to connect.
   */
  verify?(options: { readonly signal: AbortSignal; readonly refresh?: boolean }): Promise<void>;
}

/** Publishers by destination name. */
export type Destinations = ReadonlyMap<string, Publisher<unknown>>;
