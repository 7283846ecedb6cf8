import { Deadline } from '../../core/deadline.ts';
import { errorText } from '../../core/error-text.ts';
import type { Logger } from '../../core/telemetry.ts';
import { timeLimit, untilDeadline } from '../../core/time-limit.ts';
import type { Operations } from '../port/port.ts';
import type { Entry } from '../port/traffic.ts';
import type { LaneStatus } from '../responses/index.ts';
import { oneLine } from '../wording/format.ts';
import { isReadable, whyUnrecorded } from './access.ts';
import { openBookmark } from './bookmark.ts';
import { countEnded } from './count.ts';
import { atEveryStep, entry, HISTORY_DAYS, keptSince, RELEASE_STEP, resolutions } from './entries.ts';
import { sampleLanes } from './sample.ts';

export interface RecorderOptions {
  /** Tells this deployment from others on the same tables. */
  readonly deployment: string;
  readonly release?: string | undefined;
  readonly outboxDays: number;
  readonly inboxDays: number;
}

/** The time for the page that is under way at the deadline. */
const OVERTIME_MS = 2000;
/** A write is repeated if another cycle has moved the bookmark just before it. */
const MAX_TRIES = 10;
const FORGET_ROWS = 5000;
const MAX_DEPLOYMENTS = 100;
const RELEASE_LENGTH = 200;

/** Maintain's part of `traffic`. Several may run at once. */
export class TrafficRecorder {
  readonly #store: Operations;
  readonly #options: RecorderOptions;
  /** A process announces its release only once. Otherwise old and new hosts would take turns during a rollout. */
  #unannounced: string | undefined;
  #lastFailure: string | undefined;

  constructor(store: Operations, options: RecorderOptions) {
    this.#store = store;
    this.#options = options;
    this.#unannounced = oneLine(options.release?.trim() ?? '', RELEASE_LENGTH) || undefined;
  }

  /** Never rejects, because a gap in a chart is no reason for an alarm. It warns once of a failure that lasts. */
  async record(
    lanes: readonly LaneStatus[],
    deadline: Deadline,
    logger: Pick<Logger, 'warn'>,
  ): Promise<void> {
    const cutOff = Deadline.in(timeLimit(deadline.remainingMs() + OVERTIME_MS));
    try {
      await untilDeadline(cutOff, () => this.#record(lanes, deadline));
      this.#lastFailure = undefined;
    } catch (error) {
      const reason = errorText(error);
      if (reason !== this.#lastFailure) logger.warn('Could not record the traffic', { reason });
      this.#lastFailure = reason;
    }
  }

  /** The sample comes last. A huge backlog can make it slow, and that must not stop the counts. */
  async #record(lanes: readonly LaneStatus[], deadline: Deadline): Promise<void> {
    const { traffic } = this.#store;
    const access = await traffic.access();
    if (!isReadable(access)) throw new Error(whyUnrecorded(access).join(' '));
    const { now } = access;
    const { outboxDays, inboxDays } = this.#options;
    const share = (part: number) => Deadline.in(deadline.remainingMs() * part);
    await this.#announce(now);
    await this.#forget(now, share(1 / 4));
    await countEnded(traffic, { box: 'outbox', now, retentionDays: outboxDays, deadline: share(2 / 5) });
    await countEnded(traffic, { box: 'inbox', now, retentionDays: inboxDays, deadline: share(3 / 4) });
    await this.#add(atEveryStep(await sampleLanes(this.#store, lanes, now, deadline), now), now);
  }

  async #announce(now: number): Promise<void> {
    const { deployment } = this.#options;
    for (let tries = 0; tries < MAX_TRIES && this.#unannounced !== undefined; tries++) {
      const name = this.#unannounced;
      const { bookmark, save } = await openBookmark(this.#store.traffic, now);
      const last = bookmark.releases.find((release) => release.deployment === deployment);
      const others = bookmark.releases.filter((release) => release !== last);
      const releases = [...others, { deployment, name }].slice(-MAX_DEPLOYMENTS);
      const mark = entry({ kind: 'release', step: RELEASE_STEP, at_ms: now, name });
      if (last?.name === name || (await save({ releases }, [mark]))) this.#unannounced = undefined;
    }
  }

  async #forget(now: number, deadline: Deadline): Promise<void> {
    for (const { step, days } of [...resolutions, { step: RELEASE_STEP, days: HISTORY_DAYS }]) {
      let removed: number;
      do removed = await this.#store.traffic.forget(step, keptSince(now, days), FORGET_ROWS);
      while (removed === FORGET_ROWS && deadline.remainingMs() > 0);
    }
  }

  async #add(entries: readonly Entry[], now: number): Promise<void> {
    for (let tries = 0; tries < MAX_TRIES; tries++) {
      const { save } = await openBookmark(this.#store.traffic, now);
      if (await save({}, entries)) return;
    }
  }
}
