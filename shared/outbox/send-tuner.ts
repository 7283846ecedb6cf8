import { defaults } from '../core/defaults.ts';
import type { CallLimit } from '../publish/guarded.ts';
import type { RelayOptions } from './relay-options.ts';

/** A batch should take about this long. That spreads the cost of a read and a settle, and a crash repeats little. */
const BATCH_MS = 250;
const LARGEST_BATCH = 1_000;

/** How long the relay trusts a lease. The margin leaves time for the last settle to reach the database. */
export function trustMs(leaseMs: number): number {
  return leaseMs - Math.min(2_000, leaseMs / 5);
}

/** Measures a destination's speed during one invocation of the relay, and sets the batch size and the calls' time limits. */
export class SendTuner {
  /** A broker that stays silent this long counts as down. A call that we cut short sooner does not. */
  readonly silenceMs: number;
  /** A session's first read takes only enough to fill the calls in flight, because nothing is sent until it returns. */
  readonly firstBatchSize: number;
  /** Messages to read next. */
  batchSize: number;
  /** When the latest answered call began, by `performance.now()`. Undefined until the broker has answered. */
  answeredAt: number | undefined;
  readonly #options: RelayOptions;
  #slowestCallMs = 5;

  constructor(options: RelayOptions) {
    this.#options = options;
    this.firstBatchSize = options.batchSize ?? Math.max(defaults.batchSize, 10 * options.parallelism);
    this.batchSize = this.firstBatchSize;
    this.silenceMs = Math.min(5_000, options.sendTimeoutMs, trustMs(options.leaseMs) / 2);
  }

  /** The limit for a call that starts now. Undefined if it might not finish: a call cut short can mean duplicates. */
  callLimit(leftMs: number): CallLimit | undefined {
    if (leftMs <= Math.min(2 * this.#slowestCallMs, this.silenceMs)) return undefined;
    const ms = Math.min(this.#options.sendTimeoutMs, leftMs);
    return { ms, silence: ms < this.silenceMs ? 'interrupted' : 'unavailable' };
  }

  noteAnswer(began: number): void {
    this.answeredAt = Math.max(this.answeredAt ?? began, began);
    this.#slowestCallMs = Math.max(this.#slowestCallMs, performance.now() - began);
  }

  noteCleanBatch(messages: number, ms: number): void {
    const fitting = Math.min(LARGEST_BATCH, Math.round((messages * BATCH_MS) / ms));
    // A wave is enough messages to fill all parallel calls once. A partial wave would take as long as a full one.
    const waves = Math.max(1, Math.floor(fitting / this.firstBatchSize));
    this.batchSize = this.#options.batchSize ?? waves * this.firstBatchSize;
  }
}
