import { backoffSeconds } from '../../core/backoff.ts';
import type { AttemptEnd, AttemptFailure } from '../attempt/attempt.ts';
import type { HandlerFailure } from '../attempt/classify.ts';
import { fits, isFullTime } from '../attempt/slots.ts';
import type { ClaimedInboxMessage, ClaimResult } from '../store/store.ts';
import { handleMessages } from './job-attempt.ts';
import { cutByHops, halve, type Job, pack, withoutKeysOf } from './jobs.ts';
import type { Allowance } from './limits/allowance.ts';
import type { Throttle } from './limits/throttle.ts';
import type { HandleSettings } from './options.ts';
import type { OutageWatch } from './outage.ts';
import type { Pace } from './pace.ts';
import type { LeaseLost } from './renewal.ts';
import type { Run } from './run.ts';
import type { Settler } from './settler.ts';
import { aboutAll } from './tally.ts';

/** What the deliveries of one type share. */
export interface LaneState {
  readonly settler: Settler;
  readonly watch: OutageWatch;
  readonly pace: Pace;
  readonly throttle: Throttle;
  /** Set if the type has a rate. */
  readonly allowance: Allowance | undefined;
  /** The jobs that are waiting or running. */
  jobs: number;
  /** Call it when a job has ended and its outcomes are written. Only a commit leaves nothing due. */
  ended(committed: boolean): void;
}

/** A claim's messages, with their lease. */
export interface Leased extends ClaimResult {
  /** How much longer they may be worked on. */
  leftMs(): number;
  /** `OutageWatch.outages` when they were claimed. */
  readonly outages: number;
  /** Set if their leases are renewed. */
  readonly leaseLost: LeaseLost | undefined;
}

/** How long the report of an outage waits for the claim's other messages, which may show that others pass. */
const WITNESS_MS = 1_000;

/**
 * Takes the messages of one claim through their attempts, and decides what is written for each.
 *
 * A batch that fails charges none of its messages. It is halved until the bad message fails alone. If time runs out
 * first, its messages come back one by one.
 */
export class Delivery<Payload, Tx, Outbox> {
  readonly #settings: HandleSettings<Payload, Tx, Outbox>;
  readonly #run: Run;
  readonly #lane: LaneState;
  readonly #claim: Leased;
  readonly #reportNow = Promise.withResolvers<unknown>();
  #outage: { readonly reason: string; readonly timer: NodeJS.Timeout } | undefined;
  #started = false;
  /** The jobs that have no slot yet. */
  #queued = 0;

  constructor(settings: HandleSettings<Payload, Tx, Outbox>, run: Run, lane: LaneState, claim: Leased) {
    this.#settings = settings;
    this.#run = run;
    this.#lane = lane;
    this.#claim = claim;
  }

  /** Resolves once every outcome is written. */
  async handle(): Promise<void> {
    const { batched, batchSize } = this.#settings;
    const { settler, watch } = this.#lane;
    const jobs = pack(this.#claim.messages, batched ? batchSize : 1);
    const ended = Promise.all(jobs.map((job) => this.#schedule(job)));
    try {
      await Promise.race([ended, this.#reportNow.promise]);
      clearTimeout(this.#outage?.timer);
      await settler.written();
      this.#run.unavailable ??= settler.error;
      if (!this.#started || this.#run.unavailable !== undefined) return;
      await watch.save(this.#claim.probe, this.#outage?.reason);
      if (this.#outage) this.#lane.ended(false);
    } finally {
      await ended;
    }
  }

  async #schedule(job: Job): Promise<void> {
    const lane = this.#lane;
    lane.jobs++;
    this.#queued++;
    const committed = await this.#run.slots.run(() => this.#work(job));
    lane.allowance?.forget(job);
    this.#run.changed();
    await lane.settler.written();
    lane.jobs--;
    lane.ended(committed);
  }

  /** Runs a job in its slot, and then its halves, one after the other. Returns true if all of it committed. */
  async #work(whole: Job): Promise<boolean> {
    const { settler, pace } = this.#lane;
    this.#queued--;
    let jobs = cutByHops(whole);
    let committed = true;
    /** Why the batch failed, until a message has taken the blame. */
    let unexplained: string | undefined;
    for (let job = jobs.shift(); job; job = jobs.shift()) {
      const stopped = this.#stopped();
      if (stopped || !fits(this.#claim.leftMs(), this.#run.fullMs, pace.slowestMs ?? 0)) {
        const rest = [job, ...jobs].flat();
        if (stopped || unexplained === undefined) settler.release(rest);
        else this.#separate(rest, whole, unexplained);
        return false;
      }
      const end = await this.#attempt(job);
      if (end.kind === 'failure' && end.noConnection) {
        if (!(await this.#run.slots.trade(end.failure.reason))) this.#run.unavailable ??= end.failure.reason;
        jobs.unshift(job);
      } else if (end.kind === 'committed') this.#succeed(job, end.value);
      else if (end.kind === 'failure' && job.length > 1 && pointsToMessage(end)) {
        unexplained = end.failure.reason;
        jobs.unshift(...this.#halve(job, end.failure));
      } else {
        if (end.kind === 'undone') this.#lose(job);
        else if (end.failure.throttled) await this.#hold(job, end.failure, jobs.length > 0);
        else if (end.cut && whole.length > 1 && !this.#settings.signal.aborted)
          this.#separate(job, whole, unexplained ?? end.failure.reason);
        else this.#fail(job, end.failure);
        unexplained = undefined;
        const rest = withoutKeysOf(job, jobs);
        settler.release(rest.behind);
        jobs = rest.jobs;
        committed = false;
      }
    }
    return committed;
  }

  async #attempt(job: Job): Promise<AttemptEnd<readonly string[]>> {
    const { store, signal, drainMs, isUnavailable, keepQueryValues, onLeaseLost, telemetry } = this.#settings;
    const { alone, leaseLost, leftMs } = this.#claim;
    const [{ ending, messageType }] = job;
    const atMostOnce = onLeaseLost === 'fail' && !ending;
    this.#started = true;
    if (alone && atMostOnce) return notRetried('The lease expired before the handler finished');
    const began = performance.now();
    const time = { limitMs: leftMs(), fullTime: isFullTime(leftMs(), this.#run.fullMs), signal, drainMs };
    const { allowance } = this.#lane;
    const end = await handleMessages(job, this.#settings, {
      store,
      isUnavailable,
      keepQueryValues,
      renewedLeaseMs: this.#settings.keepLeased && this.#settings.leaseMs,
      leaseLost: leaseLost?.(job),
      mayStart: allowance && (() => allowance.start(job)),
      ...time,
    });
    const ms = performance.now() - began;
    telemetry.count('HandlerMs', ms, messageType);
    if (end.kind === 'committed' && !ending) this.#lane.watch.noteSuccess(began);
    this.#lane.pace.note(ms, end.kind === 'committed');
    return end.kind === 'failure' && end.cut && atMostOnce ? notRetried(end.failure.reason) : end;
  }

  #succeed(job: Job, nextTypes: readonly string[]): void {
    const [first] = job;
    this.#run.tally.add(first.ending ? 'failed' : 'handled', first, job.length);
    this.#run.onNextTypes(nextTypes);
  }

  #halve(job: Job, { reason }: HandlerFailure): Job[] {
    const fields = { ...aboutAll(job), reason };
    this.#settings.telemetry.logger.info('A batch failed, so its halves run separately', fields);
    return halve(job);
  }

  /** One lost lease undoes a whole batch. The release finds out which messages are still ours. */
  #lose(job: Job): void {
    if (job.length > 1) this.#lane.settler.release(job);
    else this.#run.tally.lost(job[0]);
  }

  /** For messages of a batch that there is no time to halve. Having failed before, each runs by itself next time. */
  #separate(messages: readonly ClaimedInboxMessage[], batch: Job, why: string): void {
    const reason = `Its batch of ${batch.length} messages failed. ${why}`;
    for (const message of messages)
      this.#lane.settler.add({ message, reason, retryInSeconds: 0, refund: true });
  }

  #fail(job: Job, failure: HandlerFailure): void {
    const { kind, reason } = failure;
    if (kind === 'unavailable' || kind === 'interrupted') {
      if (kind === 'unavailable') this.#run.unavailable ??= reason;
      const fields = { ...aboutAll(job), reason };
      const { logger } = this.#settings.telemetry;
      logger.warn('An attempt was interrupted. It does not count towards the retry limit', fields);
      this.#lane.settler.release(job);
    } else for (const message of job) this.#charge(message, failure);
  }

  async #hold(job: Job, failure: HandlerFailure, halvesLeft: boolean): Promise<void> {
    const { settler, throttle } = this.#lane;
    this.#run.limited = true;
    const failures = await throttle.hold(job, failure, halvesLeft || this.#queued > 0);
    for (const failed of failures) settler.add(failed);
    settler.release(job.filter((message) => !failures.some((failed) => failed.message === message)));
  }

  #charge(message: ClaimedInboxMessage, failure: HandlerFailure): void {
    const { kind, reason, stack, serviceDown, retryAfterSeconds } = failure;
    const { settler, watch } = this.#lane;
    const unavailable = serviceDown === true;
    const isProbe = this.#claim.probe !== undefined;
    const refund = unavailable && !watch.blames(message, isProbe);
    // A probe that reports nothing counts as passed.
    if (refund && (isProbe || watch.outages === this.#claim.outages)) {
      watch.begin();
      this.#outage = { reason, timer: setTimeout(this.#reportNow.resolve, WITNESS_MS) };
    }
    const failures = message.attempt - (message.ending?.finalAttempt ?? 0);
    const wait = refund ? 0 : (retryAfterSeconds ?? backoffSeconds(failures, this.#settings.retry));
    const retryInSeconds = kind === 'rejected' ? undefined : wait;
    settler.add({ message, reason, stack, retryInSeconds, unavailable, refund });
  }

  /** True if nothing more may start, however much time is left. */
  #stopped(): boolean {
    const { throttle, watch } = this.#lane;
    if (this.#settings.signal.aborted || this.#run.unavailable !== undefined) return true;
    return throttle.held || watch.outages !== this.#claim.outages;
  }
}

/** True if one message may have caused a batch's failure, and the others can safely run again. */
function pointsToMessage({ failure, cut, partlyCommitted }: AttemptFailure): boolean {
  if (failure.throttled) return false;
  return (failure.kind === 'failed' || failure.kind === 'rejected') && !cut && !partlyCommitted;
}

function notRetried(reason: string): AttemptEnd<never> {
  return {
    kind: 'failure',
    failure: {
      kind: 'rejected',
      reason: `The message was not retried, because onLeaseLost is 'fail'. ${reason}`,
    },
  };
}
