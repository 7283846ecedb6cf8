import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { methodsOf } from '../core/methods.ts';

/** One behaviour that a store must show. It works with any test runner: `for (const c of cases) it(c.name, c.run)`. */
export interface ContractCase {
  /** The behaviour, as a sentence. */
  readonly name: string;
  /** Which promise in docs/guarantees.md it tests, from 1 to 7. */
  readonly promise: number;
  /** Runs on a new harness, then closes it. Rejects if the store breaks the contract. Skips if it lacks an optional method that the case needs. */
  run(): Promise<void>;
}

interface AnyHarness {
  readonly store: object;
  readonly another: object;
  close(): Promise<void>;
}

type Case<Harness> = (
  name: `promise ${number}: ${string}`,
  body: (harness: Harness) => Promise<void>,
) => void;

/** Declares a case, like a test runner's `it`. */
export interface DefineCase<Harness extends AnyHarness> extends Case<Harness> {
  /** Declares a case that is skipped if the store or the harness lacks this optional method. */
  with(method: keyof Harness['store'] | keyof Harness): Case<Harness>;
}

/** @param complete gives a store the optional methods that it lacks */
export function collect<Given extends AnyHarness, Harness extends Given>(
  setup: () => Promise<Given>,
  complete: (store: Given['store']) => Harness['store'],
  groups: readonly ((it: DefineCase<Harness>) => void)[],
): ContractCase[] {
  const cases: ContractCase[] = [];
  const define =
    (method?: PropertyKey): Case<Harness> =>
    (name, body) => {
      async function run(): Promise<void> {
        // biome-ignore lint/complexity/noArguments: Jest takes a declared parameter for a callback, and waits for it.
        const context: { skip?(reason: string): void } | undefined = arguments[0];
        const given = await setup();
        try {
          if (method && !(method in given.store || method in given))
            return context?.skip?.(`the store has no ${String(method)}`);
          await body({
            ...methodsOf(given),
            store: complete(given.store),
            another: complete(given.another),
          } as Harness);
        } finally {
          await given.close();
        }
      }
      cases.push({ name, promise: Number(/\d+/.exec(name)), run });
    };
  for (const group of groups) group(Object.assign(define(), { with: define }));
  return cases;
}

/** A lease that outlasts any case, even on a slow machine. */
export const LONG_MS = 60_000;
/** A lease that is meant to expire. */
export const SHORT_MS = 120;

/** One poll uses at most this much of a time limit, so that a stalled process does not fail a correct store. */
const LONGEST_POLL_MS = 500;

/** Polls until `probe` returns a value. */
export async function until<T>(
  what: string,
  probe: () => Promise<T | undefined | false>,
  timeoutMs = 10_000,
): Promise<T> {
  let waitedMs = 0;
  for (;;) {
    const began = performance.now();
    const answer = await probe();
    if (answer !== undefined && answer !== false) return answer;
    if (waitedMs > timeoutMs) throw new Error(`did not happen within ${timeoutMs} ms: ${what}`);
    await sleep(20);
    waitedMs += Math.min(performance.now() - began, LONGEST_POLL_MS);
  }
}

/** Numbers in [0, 1) from a seed, so that a failing run can be repeated (mulberry32). */
export function random(seed: number): () => number {
  let state = seed;
  return () => {
    state = (state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 4_294_967_296;
  };
}

/** Asserts that there is exactly one element, and returns it. */
export function only<T>(values: readonly T[], what = 'message'): T {
  assert.equal(values.length, 1, `expected one ${what}, but there are ${values.length}`);
  return values[0] as T;
}

export const pluck = <T, Key extends keyof T>(items: readonly T[], key: Key) =>
  items.map((item) => item[key]);

/** Compares two lists in any order. */
export function assertSameItems<T>(actual: readonly T[], expected: readonly T[], message?: string): void {
  assert.deepEqual(actual.toSorted(), expected.toSorted(), message);
}

export function assertSeconds(actual: number | null | undefined, above: number, atMost: number): void {
  assert.ok(actual && actual > above && actual <= atMost, `expected ${above}–${atMost} s, but got ${actual}`);
}

/** Compares only the fields that `expected` has. */
export function assertFields<T extends object>(
  actual: T | undefined,
  expected: { [Key in keyof T]?: unknown },
): asserts actual {
  assert.deepEqual(actual && { ...actual }, { ...actual, ...expected });
}
