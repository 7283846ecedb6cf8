/** Puts keyed jobs and schedules into every state, with nothing but one version's own functions and commands. */
import type { TestRelaybox } from '../../../shared/testing/index.ts';
import type { Installation } from './installation.ts';

const HOUR_MS = 3_600_000;

/** By the test kit's clock, the schedules are saved at 00:30, and recorded at 01:30. They run on the hour. */
export const SAVED_AT = Date.parse('2035-01-01T00:30Z');
export const RECORDED_AT = SAVED_AT + HOUR_MS;

export const KEY = 'a';

/** One type of an application. Each state has its own, so that its worker touches no other. */
export class JobType {
  /** The payloads' `plan` of the jobs that have run. A schedule's run has its hour in front, as in `2:1`. */
  readonly ran: string[] = [];
  readonly messageType: string;
  readonly #version: Installation;
  readonly #box: TestRelaybox;
  readonly #held: Promise<void>[] = [];
  readonly #goOn = Promise.withResolvers<void>();

  constructor(version: Installation, box: TestRelaybox, state: string) {
    this.#version = version;
    this.#box = box;
    this.messageType = state.replace(/\W+/g, '-');
  }

  get lambda() {
    return this.#version.lambda;
  }

  add(payload: object, more = {}) {
    return this.#request(({ inbox }) => inbox.add({ ...this.#key, payload, ...more }));
  }

  save(payload: object) {
    return this.add(payload, { repeat: true });
  }

  cancel() {
    return this.#request(({ inbox }) => inbox.cancel(this.#key));
  }

  get() {
    return this.#request(({ inbox }) => inbox.get(this.#key));
  }

  operate(...words: string[]) {
    return this.#version.cli(...words, '--url', this.#box.url);
  }

  /** Runs what is due. `handle` replaces the handler, and `options` adds to its options. */
  work(options = {}, handle = undefined) {
    return this.#box.runUntilIdle({ handlers: [this.#handler(options, handle)] });
  }

  /** Starts a worker, and resolves once it has claimed something. It stays there until `letGo`. */
  async hold(options = {}): Promise<void> {
    const reached = Promise.withResolvers<void>();
    const validate = async (value: unknown) => {
      reached.resolve();
      await this.#goOn.promise;
      return { value };
    };
    const schema = { '~standard': { version: 1, vendor: 'own', validate } };
    this.#held.push(this.#handler({ ...options, schema })({}, this.#box.context({ timeoutSeconds: 120 })));
    await reached.promise;
  }

  async letGo(): Promise<void> {
    this.#goOn.resolve();
    await Promise.all(this.#held);
  }

  get #key() {
    return { messageType: this.messageType, jobKey: KEY };
  }

  #request(work) {
    return this.lambda.withTransaction(work, { context: this.#box.context() });
  }

  #handler(options: object, handle = undefined) {
    const note = ({ payload: { plan = 0 }, scheduledAt }) => {
      const hour = +scheduledAt % HOUR_MS === 0 ? scheduledAt.getUTCHours() : 'now';
      this.ran.push(scheduledAt ? `${hour}:${plan}` : String(plan));
    };
    return this.lambda.inboxHandler({ messageType: this.messageType, ...options }, handle ?? note);
  }
}

const onTheHour = { next: (after: Date) => new Date((Math.floor(+after / HOUR_MS) + 1) * HOUR_MS) };

/** A handler's options. A payload with `over` has no further time. */
export const hourly = { schedule: ({ over }) => (over ? { next() {} } : onTheHour) };
export const fixed = { schedule: onTheHour };
const broken = {
  schedule() {
    throw new Error('As scripted');
  },
};

type Step = (type: JobType) => Promise<unknown>;

/** What happens to a type before the hour passes, and after it. */
interface State {
  readonly before?: readonly Step[];
  readonly after?: readonly Step[];
}

const save =
  (plan: number): Step =>
  (type) =>
    type.save({ plan });
const work: Step = (type) => type.work(hourly);
const breaks: Step = (type) => type.work(broken);
const hold: Step = (type) => type.hold(hourly);
const cancel: Step = (type) => type.cancel();
const runNow: Step = (type) =>
  type.operate('requeue', '--all', '--now', '--yes', '--type', `relaybox.schedule:${type.messageType}`);
const pause: Step = (type) => type.operate('pause', '--type', type.messageType, '--reason', 'As scripted');
const planned = [save(1), work];

export const scheduleStates = {
  saved: { before: [save(1)] },
  planned: { before: planned, after: [work] },
  overdue: { before: planned },
  'overdue and saved': { before: planned, after: [save(2)] },
  'broken at its time': { before: planned, after: [breaks] },
  'broken from its start': { before: [save(1), breaks] },
  claimed: { before: planned, after: [hold] },
  'claimed and saved': { before: planned, after: [hold, save(2)] },
  'claimed and cancelled': { before: planned, after: [hold, cancel] },
  'claimed, cancelled and saved': { before: planned, after: [hold, cancel, save(2)] },
  'asked for a run now': { before: planned, after: [work, runNow] },
  'with a paused run': { before: planned, after: [pause, work] },
  'run out': { before: [(type) => type.save({ over: true }), work] },
  fixed: { before: [(type) => type.work(fixed)] },
} satisfies Record<string, State>;

const add =
  (plan: number, more = {}): Step =>
  (type) =>
    type.add({ plan }, more);
const throws =
  (error: (lambda: Installation['lambda']) => Error): Step =>
  (type) =>
    type.work({}, () => Promise.reject(error(type.lambda)));

export const jobStates = {
  'job due': { after: [add(1)] },
  'job delayed': { after: [add(1, { delaySeconds: 1_800 })] },
  'job processed': { after: [add(1), (type) => type.work()] },
  'job behind a running one': { after: [add(1), (type) => type.hold(), add(2)] },
  'job behind a retry': { after: [add(1), throws(({ RetryAfter }) => new RetryAfter(1_800)), add(2)] },
  'job behind a Failed one': {
    after: [add(1), throws(({ Rejected }) => new Rejected('As scripted')), add(2)],
  },
} satisfies Record<string, State>;

/** Brings about these states in a box whose clock is at `SAVED_AT`, and runs `look` while workers still hold theirs. */
export async function inStates<Result>(
  version: Installation,
  box: TestRelaybox,
  states: Record<string, State>,
  look: () => Promise<Result>,
): Promise<Result> {
  const all = Object.entries(states).map(([name, state]) => ({
    ...state,
    type: new JobType(version, box, name),
  }));
  try {
    for (const { type, before = [] } of all) for (const step of before) await step(type);
    await box.advance('1h');
    for (const { type, after = [] } of all) for (const step of after) await step(type);
    return await look();
  } finally {
    for (const { type } of all) await type.letGo();
  }
}
