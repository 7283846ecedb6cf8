/** What the manual promises of keyed jobs and schedules, as a model in memory. Its times are those of the history's clock. */
import type { JobStatus } from '../../../shared/index.ts';
import type { CancelResult } from '../../../shared/message/message.ts';
import { isScheduleType, runType, scheduleType } from '../../../shared/message/schedule.ts';
import type { Progress } from './schedule-rules.ts';
import { DAY_MS } from './times.ts';

export interface Key {
  readonly messageType: string;
  readonly jobKey: string;
}

export interface NewJob extends Key {
  readonly id: string;
  readonly payload: unknown;
  readonly dueAt: number;
  tenant?: string | undefined;
  /** The place of the message whose handler has added it. */
  readonly addedBy?: number | undefined;
  /** The time that a run is for, or that a schedule waits for. */
  scheduledAt?: number | undefined;
}

export interface Job extends NewJob {
  /** Its place in the order of arrival. */
  readonly place: number;
  /** For a schedule, the save from which its times count. */
  createdAt: number;
  /** An `abandoned` job's worker was killed, and its lease has run out. */
  state: 'waiting' | 'running' | 'abandoned' | 'processed' | 'failed' | 'discarded';
  attempts: number;
  dueAt: number;
  endedAt?: number;
  wasClaimed?: boolean;
  wasReplayed?: boolean;
  /** Its handler has given up, and `onFailed` has not ended. */
  isEnding?: boolean;
  /** Its last attempt has failed, or has found the schedule broken. */
  hasError?: boolean;
  /** The rest is for schedules. This is the last run, or the start. */
  after?: number;
  isBroken?: boolean;
  /** What its worker has seen. */
  claimedAs?: Progress & { readonly isBroken?: boolean };
  savedSinceClaim?: boolean;
}

/** A status whose times are numbers. */
export type Status = Pick<JobStatus, 'id' | 'state' | 'attempts' | 'schedule'> & {
  readonly obstacle?: JobStatus['obstacle'];
} & { readonly [Time in 'dueAt' | 'endedAt' | 'nextAt']?: number | undefined };

/** Only this type has `onFailed`, and only its Failed jobs block their keys. */
export const BLOCKING = 'renew';

export function scheduleKey({ messageType, jobKey }: Key): Key {
  return { messageType: scheduleType(messageType), jobKey };
}

type OfTenant = Pick<Job, 'messageType' | 'tenant'>;

export class Ledger {
  now: number;
  jobs: Job[] = [];
  readonly paused = new Set<string>();
  readonly unavailable = new Set<string>();
  readonly #holds = new Map<string, number>();
  #places = 0;

  constructor(now: number) {
    this.now = now;
  }

  find(id: string): Job | undefined {
    return this.jobs.find((job) => job.id === id);
  }

  /** Oldest first. */
  jobsOf({ messageType, jobKey }: Key): Job[] {
    const jobs = this.jobs.filter((job) => job.messageType === messageType && job.jobKey === jobKey);
    return jobs.sort((a, b) => a.place - b.place);
  }

  /** The jobs that stand in a key's line. */
  lineOf(key: Key): Job[] {
    return this.jobsOf(key).filter(
      (job) => job.endedAt === undefined || (job.state === 'failed' && job.messageType === BLOCKING),
    );
  }

  /** With `replayOf`, the place of a replayed message, it may be skipped. Returns whether it was added. */
  add(
    job: NewJob,
    { keepsTime = false, replayOf }: { keepsTime?: boolean; replayOf?: number | undefined } = {},
  ): boolean {
    const replaced = this.#replaceable(job, replayOf);
    if (!replaced && replayOf !== undefined && this.hasWaiting(job)) return false;
    const dueAt = Math.max(this.now, keepsTime && replaced ? Math.min(job.dueAt, replaced.dueAt) : job.dueAt);
    // A due job hands on its turn and its age.
    const turn =
      replaced && replaced.dueAt <= this.now && dueAt <= this.now
        ? { place: replaced.place, createdAt: replaced.createdAt, dueAt: replaced.dueAt }
        : { place: ++this.#places, createdAt: this.now, dueAt };
    this.#remove(replaced);
    this.jobs.push({ ...job, ...turn, state: 'waiting', attempts: 0 });
    return true;
  }

  /** The tenant that a job has if its `add` names none: that of the job which it replaces. */
  keptTenant(key: Key, replayOf?: number): string | undefined {
    return this.#replaceable(key, replayOf)?.tenant;
  }

  /** True if another tenant has an unfinished job or a schedule under the key. */
  isOtherTenants(key: Key, tenant: string): boolean {
    const jobs = [key, scheduleKey(key)].flatMap((each) => this.jobsOf(each));
    return jobs.some((job) => job.endedAt === undefined && (job.tenant ?? tenant) !== tenant);
  }

  hold(of: OfTenant, seconds: number): void {
    this.#holds.set(
      `${of.messageType} ${of.tenant}`,
      Math.max(this.heldUntil(of), this.now + seconds * 1000),
    );
  }

  heldUntil({ messageType, tenant }: OfTenant): number {
    return this.#holds.get(`${messageType} ${tenant}`) ?? 0;
  }

  hasWaiting(key: Key): boolean {
    return this.lineOf(key).some(({ state }) => state === 'waiting' || state === 'failed');
  }

  /** A key has one schedule, which keeps its id and its first tenant. Returns that id. */
  save(key: Key, payload: unknown, newId: string, tenant: string | undefined): string {
    const [schedule] = this.lineOf(scheduleKey(key));
    if (!schedule) {
      this.add({ ...scheduleKey(key), id: newId, payload, tenant, dueAt: this.now });
      return newId;
    }
    schedule.tenant ??= tenant;
    // A time that has come is still owed. Any other is forgotten.
    if (schedule.dueAt > this.now && !schedule.hasError)
      Object.assign(schedule, { scheduledAt: undefined, createdAt: this.now });
    Object.assign(schedule, { payload, dueAt: Math.min(schedule.dueAt, this.now), savedSinceClaim: true });
    return schedule.id;
  }

  /** It always ends the key's schedule, except in a replay. */
  cancelKey(key: Key, replayOf?: number): CancelResult {
    const schedules = replayOf === undefined ? this.lineOf(scheduleKey(key)) : [];
    const removed = [...schedules, this.#replaceable(key, replayOf)].filter(Boolean);
    for (const job of removed) this.#remove(job);
    if ([key, scheduleKey(key)].some((each) => this.lineOf(each).length > 0)) return 'too-late';
    return removed.length > 0 ? 'cancelled' : 'unknown';
  }

  cancelId(id: string): CancelResult {
    const job = this.find(id);
    if (!job) return 'unknown';
    // A schedule's id stands for its key, until that schedule ends.
    if (isScheduleType(job.messageType) && job.endedAt === undefined)
      return this.cancelKey({ messageType: runType(job.messageType), jobKey: job.jobKey });
    if (job !== this.#replaceable(job)) return 'too-late';
    this.#remove(job);
    return 'cancelled';
  }

  /** The job that waits, and that no worker has claimed. */
  unclaimedOf(key: Key): Job | undefined {
    return this.#replaceable(key);
  }

  /** What the claims of a type may take: the due head of each key on which no worker holds a lease, unless its tenant is held. */
  claimable(messageType: string): Job[] {
    return this.jobs.filter((job) => {
      if (job.messageType !== messageType || job.endedAt !== undefined || job.dueAt > this.now) return false;
      if (this.heldUntil(job) > this.now) return false;
      const line = this.lineOf(job);
      return line[0] === job && line.every(({ state }) => state !== 'running');
    });
  }

  end(job: Job, state: 'processed' | 'failed' | 'discarded'): void {
    Object.assign(job, { state, endedAt: this.now, isEnding: false });
  }

  /** After a requeue or a replay. */
  restart(job: Job): void {
    const dueAt = job.wasReplayed ? this.now : job.createdAt;
    Object.assign(job, { state: 'waiting', attempts: 0, endedAt: undefined, dueAt });
  }

  /** Applies a retention of one day, and returns how many jobs it removes. */
  purge(): number {
    const old = this.jobs.filter(
      ({ state, endedAt = Infinity }) => state !== 'failed' && endedAt <= this.now - DAY_MS,
    );
    for (const job of old) this.#remove(job);
    return old.length;
  }

  statusOfKey(key: Key): Status | undefined {
    const [job, ofKey] = [key, scheduleKey(key)].map((each) => this.statusOf(this.jobsOf(each).at(-1)));
    return job ? { ...job, schedule: ofKey?.schedule, nextAt: ofKey?.nextAt } : ofKey;
  }

  statusOf(job: Job | undefined): Status | undefined {
    if (!job) return undefined;
    const { id, attempts, dueAt, endedAt } = job;
    const state = job.isEnding ? 'running' : job.state === 'abandoned' ? 'waiting' : job.state;
    const obstacle = state === 'waiting' ? this.#obstacleOf(job) : undefined;
    if (!isScheduleType(job.messageType))
      return { id, state, attempts, endedAt, obstacle, dueAt: state === 'waiting' ? dueAt : undefined };
    if (endedAt !== undefined) return undefined;
    const schedule = job.isBroken ? 'broken' : job.scheduledAt === undefined ? 'saved' : 'planned';
    const nextAt = schedule === 'planned' ? job.scheduledAt : dueAt;
    return { id, state: 'waiting', attempts: 0, obstacle, schedule, dueAt: nextAt, nextAt };
  }

  #obstacleOf(job: Job): Status['obstacle'] {
    const [head] = this.lineOf(job);
    if (head !== job) return head.state === 'failed' ? 'blocked' : 'parked';
    const type = runType(job.messageType);
    if (this.paused.has(type)) return 'paused';
    if (this.unavailable.has(type)) return 'unavailable';
    return this.heldUntil({ ...job, messageType: type }) > this.now ? 'throttled' : undefined;
  }

  /** A replay spares the job of a request, and that of a later message. */
  #replaceable(key: Key, replayOf?: number): Job | undefined {
    return this.lineOf(key).find(
      ({ wasClaimed, addedBy = Infinity }) => !wasClaimed && addedBy <= (replayOf ?? Infinity),
    );
  }

  #remove(job: Job | undefined): void {
    this.jobs = this.jobs.filter((other) => other !== job);
  }
}
