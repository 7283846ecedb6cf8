/**
 * The gate runs each kind of case once. `--mode deep` runs the files that import this one again, with every pair, seed
 * and release.
 */
export const isDeep = process.env['RELAYBOX_TEST_DEEP'] === '1';

/** The first of these cases, or all in a deep run. A seed must choose no branch of a test, or the gate would miss it. */
export function oneOrAll<Case>(all: readonly Case[]): readonly Case[] {
  return isDeep ? all : all.slice(0, 1);
}

/** The oldest release and the last one, or all of them in a deep run. The oldest passes through every later migration. */
export function oldestAndLast<Release>(all: readonly Release[]): readonly Release[] {
  return all.filter((_, at) => isDeep || at === 0 || at === all.length - 1);
}
