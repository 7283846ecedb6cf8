import { Deadline, type Instant, instant } from '../../core/deadline.ts';
import { defaults } from '../../core/defaults.ts';
import { errorText } from '../../core/error-text.ts';
import { fits } from '../attempt/slots.ts';
import type { ClaimResult } from '../store/store.ts';
import { ClaimRunner } from './claim-runner.ts';
import type { LaneState, Leased } from './job-runner.ts';
import { Allowance } from './limits/allowance.ts';
import { Throttle } from './limits/throttle.ts';
import type { HandleSettings } from './options.ts';
import { OutageWatch } from './outage.ts';
import { Pace } from './pace.ts';
import type { LeaseLost } from './renewal.ts';
import type { Run } from './run.ts';
import { Settler } from './settler.ts';

/**
 * When a lane claims next.
 *
 * | state   | the last claim             | the next one comes                                            |
 * |---------|----------------------------|---------------------------------------------------------------|
 * | `due`   | was full, or a wake came   | as soon as a slot is free                                     |
 * | `short` | took less than it could    | when one of the lane's messages ends, or at the next poll     |
 * | `empty` | took nothing               | after a failure or the lane's last message, or at the poll    |
 * | `paced` | had to wait for the rate   | when a start is free, which is soon enough to wait for        |
 */
type Supply = 'due' | 'short' | 'empty' | 'paced';

const POLL_MS = defaults.pollSeconds * 1000;
/** Batches are claimed ahead only if they would start within this time. */
const QUICK_MS = 1_000;

/** Decides when one type claims and how much, during one run. A `ClaimRunner` handles what it has claimed. */
export class LaneRunner<Payload, Tx> {
  readonly #settings: HandleSettings<Payload, Tx>;
  readonly #run: Run;
  readonly #state: LaneState;
  #supply: Supply = 'due';
  #nextPoll = Deadline.in(0);
  /** How long the latest claim's lease can be trusted. */
  #lease = Deadline.in(0);
  /** The last claim found a message that must run alone, and the next one may too. */
  #needsQuiet = false;
  #probing = false;
  /** The last claim was full. */
  #backlog = false;
  #paceTimer: NodeJS.Timeout | undefined;
  /** The last claim failed. It is repeated at the next poll, or when nothing else runs. */
  #failed = false;

  constructor(settings: HandleSettings<Payload, Tx>, run: Run) {
    this.#settings = settings;
    this.#run = run;
    const { store, consumer, messageType, rate } = settings;
    const settler = new Settler({
      ...settings,
      tally: run.tally,
      leftMs: () => this.#leftMs(this.#lease),
      onNextTypes: run.onNextTypes,
    });
    this.#state = {
      settler,
      watch: new OutageWatch(settings),
      pace: new Pace(settings.remembered),
      throttle: new Throttle(settings),
      allowance: rate && new Allowance(store, { consumer, messageType }, rate),
      jobs: 0,
      ended: (committed) => {
        if (!committed || this.#supply === 'short' || this.#state.jobs === 0) this.wake();
      },
    };
  }

  /** Notes that a message became due. */
  wake(): void {
    this.#supply = 'due';
    this.#run.changed();
  }

  hasWork(): boolean {
    if (this.#state.throttle.held) return false;
    return this.#supply === 'due' || this.#supply === 'paced' || (this.#failed && this.#run.open === 0);
  }

  /** An empty lane is polled while other messages keep the run going. */
  wantsTurn(): boolean {
    return (this.hasWork() && this.#supply !== 'paced') || this.#nextPoll.remainingMs() <= 0;
  }

  /** Ends the lane's run. Resolves once other workers can see what it has used of the rate. */
  async close(): Promise<void> {
    clearTimeout(this.#paceTimer);
    await this.#state.allowance?.saved();
  }

  /** True if a message that is claimed now could also start. */
  canClaim(): boolean {
    const { signal, deadline, marginMs, onLeaseLost } = this.#settings;
    const { unavailable, thrown, fullMs } = this.#run;
    const { watch, pace, throttle } = this.#state;
    if (throttle.held) return false;
    if (signal.aborted || unavailable !== undefined || thrown || this.#probing || watch.unsaved) return false;
    // Under `fail`, a message that starts too late is Failed.
    const slowestMs = pace.slowestMs ?? (onLeaseLost === 'fail' ? Infinity : 0);
    return fits(deadline.remainingMs() - marginMs, fullMs, slowestMs);
  }

  /** False while the lane has to wait for running messages. It keeps its turn meanwhile. */
  hasRoom(): boolean {
    const { slots, alone, open } = this.#run;
    if (this.#needsQuiet) return open === 0;
    return !alone && (slots.free > 0 || (slots.caughtUp && this.#claimsAhead()));
  }

  /** A quick batch takes about as long as its claim. So under a backlog, the next claim runs beside the batches. */
  #claimsAhead(): boolean {
    const { batched, rate } = this.#settings;
    const { size } = this.#run.slots;
    if (!batched || rate || !this.#backlog) return false;
    return this.#state.pace.startable(size, Math.min(QUICK_MS, this.#leftMs(this.#lease))) >= 2 * size;
  }

  /** Claims messages and hands them to the slots. It does not wait for them. Never rejects. */
  async claim(): Promise<void> {
    const { keepLeased, deadline, leaseMs, marginMs, telemetry, messageType } = this.#settings;
    const asked = instant();
    // The database starts the lease later than this, so ours ends first.
    const lease = keepLeased ? deadline : Deadline.in(leaseMs - marginMs);
    const { outages } = this.#state.watch;
    const busy = this.#run.open > 0;
    try {
      const claim = await this.#take(lease);
      if (claim && claim.messages.length > 0) void this.#deliver({ ...claim, outages }, lease, asked);
    } catch (error) {
      // Running messages may hold every connection that the database has room for.
      if (busy) telemetry.logger.warn('A claim failed', { messageType, reason: errorText(error) });
      else this.#run.thrown ??= { error };
      this.#failed = true;
    }
  }

  async #take(lease: Deadline): Promise<ClaimResult | undefined> {
    const { store, consumer, messageType, maxBytes, leaseMs, batched, batchSize } = this.#settings;
    const { onFailedKey, hasOnFailed, maxRetries, rate } = this.#settings;
    const { tally } = this.#run;
    const { allowance } = this.#state;
    const policy = { onFailedKey, hasOnFailed, maxRetries };
    const size = { limit: this.#limit(lease), maxBytes, ...(batched && { perKey: batchSize }) };
    this.#supply = 'empty';
    this.#failed = false;
    this.#backlog = false;
    this.#nextPoll = Deadline.in(POLL_MS);
    const request = { consumer, messageType, leaseMs, rate, ...size, ...policy };
    const claim = await (allowance ? allowance.claim(request) : store.claim(request));
    // Measured after the claim. Otherwise a slow claim would excuse every timeout, and a hanging handler would never fail.
    if (tally.counts.claimed === 0 && !this.#run.limited) this.#run.fullMs = this.#leftMs(lease);
    if (claim === undefined) return void (await this.#waitForRate(allowance?.waitMs ?? 0));
    const taken = claim.messages.length;
    this.#backlog = taken >= (allowance?.granted ?? size.limit);
    // A wake during the claim may be about a message that the claim did not see.
    if (this.#backlog || claim.exhausted) this.#supply = 'due';
    else if (taken > 0 && !this.hasWork()) this.#supply = 'short';
    this.#needsQuiet = claim.alone;
    this.#state.watch.noteClaim(claim);
    tally.add('claimed', this.#settings, taken);
    if (claim.exhausted) tally.failure(claim.exhausted, policy);
    this.#run.onNextTypes(claim.nextTypes);
    return claim;
  }

  /** Waits inside the run if the wait is short and a message is due. A longer wait is left to a delayed wake. */
  async #waitForRate(ms: number): Promise<void> {
    const { store, consumer, messageType, deadline, marginMs } = this.#settings;
    const free = Deadline.in(ms);
    this.#run.limited = true;
    if (ms > Math.min(POLL_MS, deadline.remainingMs() - marginMs)) return;
    if ((await store.secondsToNextDue({ consumer, messageType })) !== 0) return;
    this.#supply = 'paced';
    clearTimeout(this.#paceTimer);
    this.#paceTimer = setTimeout(() => this.wake(), Math.max(1, Math.ceil(free.remainingMs())));
  }

  /** How many messages the next claim may take. */
  #limit(lease: Deadline): number {
    const { batchSize, batched, onLeaseLost, rate } = this.#settings;
    const { free, size } = this.#run.slots;
    // Under `fail`, a death fails every claimed message, so claim only what starts immediately.
    if (onLeaseLost === 'fail') return Math.min(batchSize, free);
    // A reserved start is one that no other worker can use.
    const withinMs = Math.min(this.#leftMs(lease), rate ? Math.min(1, rate.perSeconds / 4) * 1000 : Infinity);
    const startable = this.#state.pace.startable(size, withinMs);
    // If batches are quick, the busy slots find their next ones ready.
    if (batched) return batchSize * Math.max(free, Math.min(size, startable));
    return Math.min(batchSize, Math.max(size, startable));
  }

  async #deliver(
    claim: Omit<Leased, 'leftMs' | 'leaseLost'>,
    lease: Deadline,
    asked: Instant,
  ): Promise<void> {
    const run = this.#run;
    const { keepLeased } = this.#settings;
    const { settler, allowance } = this.#state;
    const deliver = (leaseLost?: LeaseLost) =>
      new ClaimRunner(this.#settings, run, this.#state, {
        ...claim,
        leaseLost,
        leftMs: () => this.#leftMs(lease),
      }).handle();
    const crowded = claim.alone && !run.slots.idle;
    this.#lease = lease;
    this.#probing = claim.probe !== undefined;
    run.alone ||= claim.alone;
    run.open++;
    try {
      // It goes back, so that another worker can take it while this one waits for its slots to empty.
      if (crowded) settler.release(claim.messages);
      else await (keepLeased ? keepLeased(claim.messages, asked, deliver) : deliver());
      await settler.written();
    } catch (error) {
      run.thrown ??= { error };
    }
    allowance?.forget(claim.messages);
    run.unavailable ??= settler.error;
    if (claim.probe) this.#probing = false;
    if (claim.alone) run.alone = false;
    run.open--;
    if (crowded) this.wake();
    else run.changed();
  }

  #leftMs(lease: Deadline): number {
    const { deadline, marginMs } = this.#settings;
    return Math.min(deadline.remainingMs() - marginMs, lease.remainingMs());
  }
}
