/**
 * `Sending` publishes one batch, and tells an outage from poison. Both look the same: a 500, a denial, or no answer at all.
 * Such a message is *unanswered*. A *control message* is another message, sent alone afterwards, which shows whether
 * the destination is up.
 *
 *   SENDING     Full calls, `parallelism` at a time, one message per key at a time. Nearly every batch ends here.
 *      │        A call that the broker refuses as a whole is split up, so that only the message at fault fails.
 *      ▼ some messages are unanswered
 *   CHECKING    One control message at a time, until one is answered. If none is, the destination is unavailable.
 *      │
 *      ▼ the destination is up
 *   ISOLATING   Each unanswered message is sent again, alone. Those that only shared a call with poison now pass.
 *      │        The last one waits for the others, so that it can serve as their control message.
 *      │
 *      ▼ some are unanswered again
 *   CHECKING    As before. If the destination is still up, or no other message is left, these messages have failed.
 *
 * So an unanswered message uses up an attempt only if it fails both before and after another one passes. An outage
 * can't cause that, wherever it starts and ends. A shared call counts against a message only once all the others in it
 * have passed, because any of them may be poison. Until then the message is *inconclusive*, and is sent again.
 *
 * In every state, no call starts once the time is up or the broker reports a fault of the whole destination. A message
 * without an outcome stays due.
 */
import type { Failure } from '../core/failure.ts';
import { inParallel } from '../core/parallel.ts';
import { loopReason } from '../message/hops.ts';
import { traced } from '../message/trace.ts';
import type { CallLimit, GuardedPublisher } from '../publish/guarded.ts';
import type { SendOutcome } from '../publish/publisher.ts';
import { type Parcel as Packable, packRounds } from './packing.ts';
import type { Recovery } from './recovery.ts';
import type { SendTuner } from './send-tuner.ts';
import type { ClaimedOutboxMessage, OnFailedKey, Outage, Sample, Unpublished } from './store/store.ts';

/** What became of a batch and of its control messages. */
export interface BatchOutcome {
  readonly published: ClaimedOutboxMessage[];
  readonly failed: Unpublished[];
  readonly rejected: Unpublished[];
  /** The ids of messages that went unanswered in a shared call, and then alone. One more send must decide each. */
  readonly inconclusive: string[];
  /** Set if the destination is at fault, and not a message. */
  unavailable: Outage | undefined;
  /** Whether the batch went beyond SENDING. */
  checked: boolean;
}

/** How to send a batch. */
export interface SendOptions {
  readonly publisher: GuardedPublisher;
  readonly tuner: SendTuner;
  readonly recovery: Recovery;
  readonly parallelism: number;
  readonly onFailedKey: OnFailedKey;
  readonly maxHops: number;
  /** A batch starts no further round after this long, so that a busy key does not delay the other keys. */
  readonly sliceMs: number;
  /** The time left for calls. */
  readonly leftMs: () => number;
  /** Finds a control message that shares neither id nor key with the messages in `except`. */
  readonly control: (sample: Sample, except: readonly string[]) => Promise<ClaimedOutboxMessage | undefined>;
}

interface Parcel extends Packable<unknown> {
  readonly message: ClaimedOutboxMessage;
}

interface Unanswered {
  readonly reason: string;
  readonly alone: boolean;
  /** The other messages that may have made its call fail. */
  readonly beside: readonly Parcel[];
}

/** Where a check takes its control messages from, in this order. One is not enough, because it may be poison too. */
const CONTROLS = ['newest', 'last of batch', 'oldest', 'first of batch', 'random'] as const;

/** One batch on its way to the broker. Call one of the three public methods, once. */
export class Sending {
  readonly #options: SendOptions;
  readonly #outcome: BatchOutcome = {
    published: [],
    failed: [],
    rejected: [],
    inconclusive: [],
    unavailable: undefined,
    checked: false,
  };
  readonly #unanswered = new Map<Parcel, Unanswered>();
  /** Keys with an unpublished message, which their later messages must not overtake. */
  readonly #stoppedKeys = new Set<string | null>();
  /** When the first unanswered call began, and when and why the last one ended. */
  #silence: { readonly since: number; readonly until: number; readonly reason: string } | undefined;
  #laneWide: Failure | undefined;

  constructor(options: SendOptions) {
    this.#options = options;
  }

  /** Takes a batch through all the states. */
  async batch(messages: readonly ClaimedOutboxMessage[]): Promise<BatchOutcome> {
    await this.#sendAll(messages.flatMap((message) => this.#prepare(message)));
    // A broker that has not answered once in this invocation is most likely down. Leave it to the probes.
    if (this.#unanswered.size > 0 && this.#options.tuner.answeredAt !== undefined) {
      await this.#check();
      if (this.#isUp()) {
        this.#options.recovery.notePoison();
        const parcels = [...this.#unanswered.keys()];
        await this.#isolate(parcels.slice(0, -1), parcels.slice(-1));
      }
    }
    return this.#finish();
  }

  /** Sends messages of different keys at once, each alone, with no checks. An unanswered one uses up no attempt. */
  async each(messages: readonly ClaimedOutboxMessage[]): Promise<BatchOutcome> {
    await Promise.all(messages.map((message) => this.#call(this.#prepare(message))));
    return this.#finish();
  }

  /**
   * Starts at ISOLATING. Each message must be the first of its key. It must have gone unanswered in a call of its own,
   * and another message must have passed since then.
   */
  async again(messages: readonly ClaimedOutboxMessage[]): Promise<BatchOutcome> {
    await this.#isolate(messages.flatMap((message) => this.#prepare(message)));
    return this.#finish();
  }

  /** SENDING. */
  async #sendAll(parcels: readonly Parcel[]): Promise<void> {
    const { publisher, parallelism, tuner, sliceMs } = this.#options;
    const began = performance.now();
    for (const round of packRounds(parcels, publisher.limits)) {
      await inParallel(round, parallelism, async (call) => {
        if (this.#silence && this.#isOverdue(this.#silence.since)) return this.#stop(call);
        if (this.#unanswered.size > 1 && tuner.answeredAt === undefined) return this.#stop(call);
        await this.#call(call.filter(({ key }) => !this.#stoppedKeys.has(key)));
      });
      if (performance.now() - began > sliceMs) return;
    }
  }

  /** CHECKING. Returns true if the destination is up, or if there is no control message to test it with. */
  async #check(): Promise<boolean> {
    this.#outcome.checked = true;
    const began = performance.now();
    let sent = 0;
    for (const source of CONTROLS) {
      if (this.#isUp() || this.#isOverdue(began) || !this.#callLimit()) return this.#isUp();
      const control = await this.#control(source);
      sent += control.length;
      await this.#call(control);
    }
    return this.#isUp() || sent === 0;
  }

  /** A message from elsewhere in the lane, or one of this batch that was not yet sent alone. */
  async #control(source: (typeof CONTROLS)[number]): Promise<Parcel[]> {
    const own = [...this.#unanswered].flatMap(([parcel, { alone }]) => (alone ? [] : parcel));
    if (source === 'first of batch') return own.slice(0, 1);
    if (source === 'last of batch') return own.slice(-1);
    const { published, failed, rejected } = this.#outcome;
    const unpublished = [...failed, ...rejected, ...this.#unanswered.keys()].map(({ message }) => message);
    const other = await this.#options.control(
      source,
      [...published, ...unpublished].map(({ id }) => id),
    );
    return other ? this.#prepare(other) : [];
  }

  /** ISOLATING, and the check that follows it. */
  async #isolate(parcels: readonly Parcel[], last: readonly Parcel[] = []): Promise<void> {
    const began = performance.now();
    const before = new Map(this.#unanswered);
    this.#unanswered.clear();
    await inParallel(parcels, this.#options.parallelism, async (parcel) => {
      if (!this.#isOverdue(began)) await this.#call([parcel]);
    });
    await this.#call(last);
    const twice = [...this.#unanswered];
    if (!(await this.#check())) return;
    const passed = new Set(this.#outcome.published.map(({ id }) => id));
    for (const [parcel, { reason }] of twice) {
      const { message } = parcel;
      if (before.get(parcel)?.beside.some((other) => !passed.has(other.message.id))) {
        if (this.#isUp()) this.#outcome.inconclusive.push(message.id);
        continue;
      }
      this.#outcome.failed.push({ message, reason: `${reason} (other messages passed)` });
      this.#unanswered.delete(parcel);
    }
    if (this.#unanswered.size === 0) this.#silence = undefined;
  }

  #finish(): BatchOutcome {
    if (this.#laneWide) this.#options.recovery.clear();
    const cause = this.#laneWide ?? (this.#isUp() ? undefined : this.#silence);
    const tried = [...this.#unanswered].flatMap(([{ message }, { alone }]) => (alone ? message.id : []));
    return { ...this.#outcome, unavailable: cause && { reason: cause.reason, tried } };
  }

  #prepare(message: ClaimedOutboxMessage): Parcel[] {
    const loop = loopReason(message.headers, this.#options.maxHops);
    const prepared = loop
      ? ({ kind: 'rejected', reason: loop } as const)
      : this.#options.publisher.prepare(message);
    if ('kind' in prepared) {
      this.#record(message, prepared);
      return [];
    }
    const { entry, bytes } = prepared;
    return [{ message, entry, bytes, key: message.partitionKey, alone: message.retryCount > 0 }];
  }

  async #call(parcels: readonly Parcel[]): Promise<void> {
    const limit = this.#callLimit();
    if (!limit || parcels.length === 0) return this.#stop(parcels);
    const began = performance.now();
    const answer = await this.#publish(parcels, limit);
    const outcomes = Array.isArray(answer) ? answer : parcels.map(() => answer);
    if (outcomes.some(isAnswer)) this.#options.tuner.noteAnswer(began);
    const alone = parcels.length === 1;
    if (!alone && !Array.isArray(answer) && isAnswer(answer)) {
      for (const parcel of parcels) await this.#call([parcel]);
      return;
    }
    for (const [index, parcel] of parcels.entries()) {
      const outcome = outcomes[index] as SendOutcome;
      this.#record(parcel.message, outcome);
      this.#unanswered.delete(parcel);
      if (outcome.kind !== 'unavailable' || outcome.laneWide) continue;
      if (outcomes.some(isAnswer)) this.#options.recovery.notePoison();
      const { reason } = outcome;
      const beside = outcomes.some(isAnswer) ? [] : parcels.filter((other) => other !== parcel);
      this.#unanswered.set(parcel, { reason, alone, beside });
      this.#silence = { since: this.#silence?.since ?? began, until: performance.now(), reason };
    }
  }

  #publish(parcels: readonly Parcel[], limit: CallLimit): Promise<SendOutcome[] | Failure> {
    const { publisher } = this.#options;
    const entries = parcels.map(({ entry }) => entry);
    const messages = parcels.map(({ message }) => message);
    const subject = () => ({ system: publisher.system, destination: messages[0]?.destination, messages });
    return traced('publish', subject, async (span) => {
      const answer = await publisher.send(entries, limit);
      if (span) for (const outcome of [answer].flat()) if (outcome.kind !== 'published') span.fail(outcome);
      return answer;
    });
  }

  #record(message: ClaimedOutboxMessage, outcome: SendOutcome): void {
    const { kind } = outcome;
    if (kind === 'published') this.#outcome.published.push(message);
    else if (kind === 'failed' || kind === 'rejected')
      this.#outcome[kind].push({ message, reason: outcome.reason });
    else if (kind === 'unavailable' && outcome.laneWide) this.#laneWide = outcome;
    const keyGoesOn = kind === 'published' || (kind === 'rejected' && this.#options.onFailedKey === 'skip');
    if (!keyGoesOn) this.#stop([{ key: message.partitionKey }]);
  }

  #stop(parcels: readonly Pick<Parcel, 'key'>[]): void {
    for (const { key } of parcels) if (key !== null) this.#stoppedKeys.add(key);
  }

  #callLimit() {
    return this.#laneWide ? undefined : this.#options.tuner.callLimit(this.#options.leftMs());
  }

  /** Whether the broker has answered a call that began after the last unanswered one ended. */
  #isUp(): boolean {
    return !this.#silence || (this.#options.tuner.answeredAt ?? 0) >= this.#silence.until;
  }

  /**
   * Whether a state has lasted so long that one of its calls has probably timed out. The state then starts no more
   * calls, so that the later states still fit into the lease.
   */
  #isOverdue(began: number): boolean {
    return performance.now() - began >= this.#options.tuner.silenceMs / 2;
  }
}

function isAnswer({ kind }: SendOutcome): boolean {
  return kind !== 'unavailable' && kind !== 'interrupted';
}
