import { buildFunctions } from '../../scripts/build-functions.ts';

/** Each project loads its own copy of this module, but all in one process. */
const BUILT = Symbol.for('relaybox.tests.bundles');

/** The functions' bundles, which every synth in a test needs. Built once, before any test. */
export default async function setup(): Promise<void> {
  // `.ci/run` sets this after its install, which has built them.
  if (process.env['RELAYBOX_TEST_BUNDLES'] === 'built') return;
  // After a failure, the tests of the infrastructure say that a bundle is missing. All others need none.
  globalThis[BUILT] ??= buildFunctions().catch((error) =>
    console.error('The functions could not be bundled:', error),
  );
  await globalThis[BUILT];
}
