import { JobRunner, type JobSource } from './job-runner.ts';
import { type Job, pack } from './jobs.ts';
import type { LaneState, Leased } from './lane-state.ts';
import type { HandleSettings } from './options.ts';
import type { Run } from './run.ts';

/**
 * After a message throws `Unavailable`, the claim's other messages get this long to finish before the outage is
 * stored. If one of them succeeds, the service may be up, and the first probe is due at once.
 */
const REPORT_WITHIN_MS = 1_000;

/**
 * Takes the messages of one claim to their outcomes. It packs them into jobs, and gives each job to a `JobRunner` when a
 * slot is free. Then it stores what they showed about a service's outage.
 */
export class ClaimRunner<Payload, Tx> implements JobSource {
  readonly claim: Leased;
  readonly #settings: HandleSettings<Payload, Tx>;
  readonly #run: Run;
  readonly #lane: LaneState;
  readonly #reportNow = Promise.withResolvers<unknown>();
  #outage: { readonly reason: string; readonly timer: NodeJS.Timeout } | undefined;
  #attempted = false;
  #queued = 0;

  constructor(settings: HandleSettings<Payload, Tx>, run: Run, lane: LaneState, claim: Leased) {
    this.#settings = settings;
    this.#run = run;
    this.#lane = lane;
    this.claim = claim;
  }

  get hasQueuedJobs(): boolean {
    return this.#queued > 0;
  }

  noteAttempt(): void {
    this.#attempted = true;
  }

  noteOutage(reason: string): void {
    const { watch } = this.#lane;
    // Skip an outage that another message has reported since this claim. A probe must always report, because one
    // that reports nothing counts as passed.
    if (this.claim.probe === undefined && watch.outages !== this.claim.outages) return;
    watch.begin();
    this.#outage = { reason, timer: setTimeout(this.#reportNow.resolve, REPORT_WITHIN_MS) };
  }

  /** Resolves once every outcome is written. */
  async handle(): Promise<void> {
    const { batched, batchSize } = this.#settings;
    const { supply, settler, watch } = this.#lane;
    const jobs = pack(this.claim.messages, batched ? batchSize : 1);
    const ended = Promise.all(jobs.map((job) => this.#schedule(job)));
    try {
      await Promise.race([ended, this.#reportNow.promise]);
      clearTimeout(this.#outage?.timer);
      await settler.written();
      if (settler.error !== undefined) this.#run.loseDatabase(settler.error);
      if (!this.#attempted || this.#run.unavailable !== undefined) return;
      await watch.save(this.claim.probe, this.#outage?.reason);
      if (this.#outage) supply.wake();
    } finally {
      await ended;
    }
  }

  async #schedule(job: Job): Promise<void> {
    const lane = this.#lane;
    lane.supply.jobBegins();
    this.#queued++;
    const committed = await this.#run.slots.run(() => {
      this.#queued--;
      return new JobRunner(this.#settings, this.#run, lane, this, job).finish();
    });
    lane.allowance?.forget(job);
    this.#run.changed();
    await lane.settler.written();
    lane.supply.jobEnded(committed);
  }
}
