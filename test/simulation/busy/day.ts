/** One handler function under sustained, uneven work, on the simulation's clock, tables and triggers. Nothing crashes. */
import type { Host } from '../../../shared/host/host.ts';
import { startHandlersIn } from '../../../shared/host/start.ts';
import type { FullInboxStore } from '../../../shared/inbox/store/store.ts';
import type { HandlingPolicy } from '../../../shared/inbox/worker/options.ts';
import { IsolationGroup } from '../../../shared/inbox/worker/suspects/group.ts';
import { inboxBatchHandlerFor } from '../../../shared/lambda/functions/inbox-batch-handler.ts';
import {
  type InboxHandlerFunction,
  inboxHandlerFor,
} from '../../../shared/lambda/functions/inbox-handler.ts';
import { closeConnections } from '../../../shared/lambda/runtime/connections.ts';
import { readSettings } from '../../../shared/lambda/settings/environment.ts';
import { replaceWaker } from '../../../shared/publish/wake.ts';
import { wakeBody } from '../../../shared/publish/waker.ts';
import { inboxRow } from '../../support/inbox-rows.ts';
import { createWaker } from '../../support/waker.ts';
import { Clock, Process } from '../clock.ts';
import { simulatedEngine } from '../database.ts';
import { LambdaFunction } from '../lambda.ts';
import { newMessages } from '../messages.ts';
import { Queue } from '../queue.ts';
import { DEFAULT_CAP, defaultSettings } from '../settings.ts';
import { World } from '../world.ts';
import { hasEnded, type Job, type Work } from './oracles.ts';

export interface Setup {
  /** A `function` has wakes and a sweep each minute. A `schedule` has no wake queue, and `lost wakes` never arrive. */
  readonly on: 'function' | 'schedule' | 'lost wakes' | 'host' | 'wrapped host';
  readonly seed?: number;
  /** @default 30 on Lambda, and 60 on a host */
  readonly timeoutSeconds?: number;
  readonly pollSeconds?: number;
  /** Limits a function to one instance, and turns its sweep off. */
  readonly alone?: boolean;
  /** @default only `job` */
  readonly types?: readonly string[];
  /** A batch is one call to a service, which takes as long as its first job would. */
  readonly batched?: boolean;
  readonly policy?: HandlingPolicy;
  /** The `rate` of the type `job` alone. */
  readonly rate?: HandlingPolicy['rate'];
  /** Replaces methods of each instance's store. */
  readonly store?: (real: FullInboxStore) => Partial<FullInboxStore>;
}

const SWEEP_MS = 60_000;
const baseSettings = readSettings({ RELAYBOX_DATABASE_URL: 'postgres://simulated/simulated' });

/** Plays a scene, and fails if an invocation threw or ran into its timeout. A seed always gives the same result. */
export async function play(setup: Setup, scene: (day: Day) => Promise<void>): Promise<void> {
  using clock = new Clock(setup.seed ?? 1);
  const day = new Day(setup, clock);
  let ended = false;
  const playing = day
    .open()
    .then(() => scene(day))
    .finally(() => {
      ended = true;
    });
  playing.catch(() => undefined);
  await clock.run(() => ended);
  const [violation] = day.world.violations;
  await day.close();
  await playing;
  if (violation) throw new Error(violation.text);
}

export class Day {
  readonly world: World;
  readonly clock: Clock;
  host: Host | undefined;
  /** How often the handler was called. */
  calls = 0;
  /** The milliseconds of each run that has ended, on Lambda or inside a wrapper. */
  readonly runs: number[] = [];
  readonly #setup: Setup;
  readonly #jobs = new Map<string, Job>();
  readonly #processes: Process[] = [];
  #queue: Queue | undefined;
  #closed = false;

  constructor(setup: Setup, clock: Clock) {
    this.#setup = setup;
    this.clock = clock;
    this.world = new World(clock, defaultSettings);
  }

  /** Commits jobs in one transaction. */
  add(count: number, work: Work | ((n: number) => Work)): Job[] {
    const jobs = newMessages(this.world, { count }).map(({ id }, n) => {
      const given = typeof work === 'function' ? work(n) : work;
      const { type = 'job', key = null, delaySeconds = 0, tenant } = given;
      const row = inboxRow({
        externalMessageId: id,
        messageType: type,
        partitionKey: key,
        delaySeconds,
        tenant,
      });
      const dueAt = this.clock.now + delaySeconds * 1000;
      const job = { ...given, record: this.world.inbox.insert(row), dueAt, starts: [], cuts: 0 };
      this.#jobs.set(id, job);
      return job;
    });
    this.#wake(wakeBody(0), 0);
    return jobs;
  }

  /** Adds jobs one by one, at random moments. */
  async stream(perSecond: number, seconds: number, work: Work | (() => Work)): Promise<Job[]> {
    const jobs: Job[] = [];
    while (jobs.length < perSecond * seconds) {
      await this.pass(-Math.log(1 - this.clock.random()) / perSecond);
      jobs.push(...this.add(1, work));
    }
    return jobs;
  }

  /** A log-normal length. None is above 14.9 s, which is just below half of a function's default timeout. */
  uneven(medianMs: number, p99Ms: number): number {
    const radius = Math.sqrt(-2 * Math.log(1 - this.clock.random()));
    const normal = radius * Math.cos(2 * Math.PI * this.clock.random());
    return Math.min(14_900, medianMs * (p99Ms / medianMs) ** (normal / 2.326));
  }

  pass(seconds: number): Promise<void> {
    return this.clock.sleep(seconds * 1000);
  }

  /** Returns the seconds until the jobs have ended. */
  async finish(jobs: readonly Job[]): Promise<number> {
    for (let seconds = 0; seconds < 7_200; seconds++) {
      if (jobs.every(hasEnded)) return seconds;
      await this.pass(1);
    }
    throw new Error('Some jobs did not end within two hours');
  }

  async open(): Promise<void> {
    const { on, alone, pollSeconds = 2, timeoutSeconds = on.endsWith('host') ? 60 : 30 } = this.#setup;
    if (on.endsWith('host')) {
      const { handler, entry } = this.#newInstance();
      const handlers = [on === 'host' ? handler : entry];
      const options = { handlers, pollSeconds, timeoutSeconds, stopOnSignals: false };
      this.host = await startHandlersIn(new IsolationGroup(), options);
      return;
    }
    const lambda = new LambdaFunction(this.world, 'jobs', timeoutSeconds, () => this.#newInstance());
    if (on === 'function') this.#queue = new Queue(this.world, lambda, { cap: alone ? 1 : DEFAULT_CAP });
    if (!alone) this.#sweep(lambda);
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.#queue = undefined;
    for (const process of this.#processes) process.killed = true;
    void this.host?.stop();
    const end = this.clock.now + 1_000_000;
    await this.clock.run(() => this.clock.now > end);
    const closed = closeConnections();
    await this.clock.run(() => this.clock.now > 2 * end);
    await closed;
    for (const { name } of this.#processes) replaceWaker(name, undefined);
  }

  #sweep(lambda: LambdaFunction): void {
    if (this.#closed) return;
    void lambda.invoke({});
    this.clock.outside(SWEEP_MS, () => this.#sweep(lambda));
  }

  #wake(body: string, delaySeconds: number): void {
    this.#queue?.send({ messageId: `wake-${Math.random()}`, body }, delaySeconds * 1000);
  }

  #newInstance() {
    const process = new Process(`jobs ${this.#processes.length}`);
    process.killed = this.#closed;
    this.#processes.push(process);
    const handler = this.#define(process);
    const entry: InboxHandlerFunction = (event, context) => {
      const began = this.clock.now;
      return handler(event, context).finally(() => this.runs.push(this.clock.now - began));
    };
    return { process, handler, entry };
  }

  #define(process: Process): InboxHandlerFunction {
    const { on, types = ['job'], batched, policy, rate, store } = this.#setup;
    const forEachType = (value: unknown) => Object.fromEntries(types.map((type) => [type, value]));
    replaceWaker(
      process.name,
      createWaker(async (body, seconds) => this.#wake(body, seconds)),
    );
    const inboxWakeQueueUrls = on === 'function' || on === 'lost wakes' ? forEachType(process.name) : {};
    const options = {
      ...policy,
      settings: { ...baseSettings, inboxWakeQueueUrls, maxConcurrency: DEFAULT_CAP },
    };
    const engine = simulatedEngine(this.world, process);
    const { inbox } = engine.connect();
    Object.assign(inbox, store?.({ ...inbox }));
    if (batched)
      return inboxBatchHandlerFor(engine)({ ...options, messageType: 'job' }, (all, tools) =>
        this.#handle(all, tools),
      );
    const handle = (message, tools) => this.#handle([message], tools);
    return inboxHandlerFor(engine)({ ...forEachType({ handle }), job: { handle, rate } }, options);
  }

  async #handle(messages: readonly { id: string }[], tools): Promise<void> {
    const jobs = messages.map(({ id }) => this.#jobs.get(id) as Job);
    this.calls++;
    for (const job of jobs) job.starts.push(this.clock.now);
    await this.clock.sleep(jobs[0].ms, tools.signal).catch((error: unknown) => {
      for (const job of jobs) job.cuts++;
      throw error;
    });
    for (const job of jobs) job.atEnd?.(job, tools);
  }
}
