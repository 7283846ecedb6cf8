import { errorText } from '../core/error-text.ts';
import { Rejected } from '../core/errors.ts';
import type { Failure } from '../core/failure.ts';
import type { OutgoingMessage } from '../message/message.ts';
import type { Prepared, Publisher, SendOutcome, TransportLimits } from './publisher.ts';

/** How long a call may take, and what it means if the time runs out. */
export interface CallLimit {
  readonly ms: number;
  readonly silence: 'unavailable' | 'interrupted';
}

const FAILURE_KINDS: readonly unknown[] = ['unavailable', 'failed', 'rejected', 'interrupted'];

/**
 * A publisher as the relay uses it. Publishers may be user code, so nothing here throws or overruns its limit.
 * A breach of the `Publisher` interface is reported once and becomes a `failed` outcome.
 */
export class GuardedPublisher {
  readonly #publisher: Publisher;
  readonly #onBreach: (reason: string) => void;
  readonly #reported = new Set<string>();

  constructor(publisher: Publisher, onBreach: (reason: string) => void) {
    this.#publisher = publisher;
    this.#onBreach = onBreach;
  }

  get system(): string | undefined {
    return this.#publisher.system;
  }

  get limits(): TransportLimits {
    return this.#publisher.limits;
  }

  /** Returns why the destination can't be used, or undefined if it can. */
  async verify(limit: CallLimit, refresh: boolean): Promise<Failure | undefined> {
    if (!(this.limits?.entries >= 1 && this.limits.callBytes >= 1)) {
      return this.#breach('limits must have positive values for entries and callBytes');
    }
    return this.#call(limit, async (signal) => {
      await this.#publisher.verify?.({ signal, refresh });
      return undefined;
    });
  }

  prepare(message: OutgoingMessage): Prepared<unknown> | Failure {
    try {
      const { entry, bytes } = synchronous(this.#publisher.prepare(message));
      return bytes >= 0 ? { entry, bytes } : this.#breach('prepare did not return { entry, bytes }');
    } catch (error) {
      if (error instanceof Rejected) return { kind: 'rejected', reason: errorText(error) };
      return this.#breach('prepare threw', error);
    }
  }

  /** Returns one outcome per entry, or the failure of the whole call. */
  send(entries: readonly unknown[], limit: CallLimit): Promise<SendOutcome[] | Failure> {
    return this.#call(limit, async (signal) => {
      const outcomes: unknown = await this.#publisher.send(entries, { signal });
      if (!Array.isArray(outcomes) || outcomes.length > entries.length) {
        return entries.map(() => this.#breach('send did not return one outcome per entry'));
      }
      return entries.map((_, index) => {
        const outcome: SendOutcome | undefined = outcomes[index];
        if (!outcome) return this.#breach('send did not return an outcome for every entry');
        return outcome.kind === 'published' ? outcome : this.#checked('send', outcome);
      });
    });
  }

  async #call<T>(limit: CallLimit, call: (signal: AbortSignal) => Promise<T>): Promise<T | Failure> {
    const controller = new AbortController();
    const late = Promise.withResolvers<Failure>();
    const timer = setTimeout(
      () => {
        const reason = `The broker did not answer within ${Math.round(limit.ms)} ms`;
        late.resolve({ kind: limit.silence, reason });
        controller.abort(new DOMException(reason, 'TimeoutError'));
      },
      Math.max(0, limit.ms),
    );
    try {
      // The race also ends a call that ignores its signal.
      return await Promise.race([late.promise, call(controller.signal)]);
    } catch (error) {
      return this.#classify(error);
    } finally {
      clearTimeout(timer);
    }
  }

  #classify(error: unknown): Failure {
    try {
      return this.#checked('classify', synchronous(this.#publisher.classify(error)));
    } catch (thrown) {
      return this.#breach('classify threw', `${errorText(thrown)} (while classifying ${errorText(error)})`);
    }
  }

  #checked(method: string, failure: Failure): Failure {
    if (!FAILURE_KINDS.includes(failure?.kind))
      return this.#breach(`${method} returned an unknown value for "kind"`, String(failure?.kind));
    return { ...failure, reason: errorText(failure.reason || 'The publisher gave no reason') };
  }

  #breach(what: string, detail?: unknown): Failure {
    const reason = `Publisher.${what}${detail === undefined ? '' : `: ${errorText(detail)}`}`;
    if (!this.#reported.has(what)) this.#onBreach(reason);
    this.#reported.add(what);
    return { kind: 'failed', reason };
  }
}

/** A method that is `async` by mistake must not end the process with an unhandled rejection. */
function synchronous<T>(result: T): T {
  if (!(result instanceof Promise)) return result;
  result.catch(() => undefined);
  throw new TypeError('it must be synchronous');
}
