import v8 from 'node:v8';

/** As in `promise-owners.ts`: remembering millions of promises would be slow. */
const MAX_PROMISES_OF_A_FLOW = 100_000;

/**
 * Follows the code that a reply resumes, through all its later awaits. An `AsyncLocalStorage` cannot do that: code
 * resumes in the context that it had before the reply.
 */
export class Flows<Subject extends object> {
  /** The subjects that are being followed, and how many promises each has made. */
  readonly #counts = new Map<Subject, number>();
  readonly #subjects = new WeakMap<Promise<unknown>, Subject>();
  /** The hooks slow every promise, so they run only while there is a subject. */
  #stopHooks: (() => void) | undefined;
  /** Set from a reply until the next event that touches a promise. The microtasks in between are that reply's doing. */
  #resumed: Subject | undefined;
  #inMicrotask = false;
  #current: Subject | undefined;

  /** The subject of the running code. */
  get current(): Subject | undefined {
    return this.#current;
  }

  /** Call it right after a driver has read a reply, before the waiting code runs. Throws if the runtime has no promise hooks. */
  follow(subject: Subject): void {
    this.#stopHooks ??= this.#startHooks();
    if (!this.#counts.has(subject)) this.#counts.set(subject, 0);
    this.#resumed = subject;
  }

  forget(subject: Subject): void {
    this.#counts.delete(subject);
    if (this.#counts.size > 0) return;
    this.#stopHooks?.();
    this.#stopHooks = undefined;
    this.#leaveMicrotask();
  }

  #startHooks(): () => void {
    const stop = v8.promiseHooks.createHook({
      init: (promise) => {
        this.#noteEvent();
        if (this.#current) this.#remember(promise, this.#current);
      },
      settled: () => this.#noteEvent(),
      before: (promise) => {
        this.#inMicrotask = true;
        this.#current = this.#resumed ?? this.#subjects.get(promise);
      },
      after: () => this.#leaveMicrotask(),
    });
    return () => stop();
  }

  #leaveMicrotask(): void {
    this.#inMicrotask = false;
    this.#current = undefined;
  }

  /** Outside a microtask, only a new event touches a promise, such as a timer or another socket's data. */
  #noteEvent(): void {
    if (!this.#inMicrotask) this.#resumed = undefined;
  }

  #remember(promise: Promise<unknown>, subject: Subject): void {
    const count = this.#counts.get(subject);
    if (count === undefined || count === MAX_PROMISES_OF_A_FLOW) return;
    this.#counts.set(subject, count + 1);
    this.#subjects.set(promise, subject);
  }
}
