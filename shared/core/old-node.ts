/**
 * Every entry point imports this module first, so it runs once per process. It refuses nothing, because a program may
 * have polyfills. `sideEffects` in package.json keeps bundlers from dropping it.
 */

/** The oldest major version that has every built-in that Relaybox uses. */
export const OLDEST_NODE = 22;

// A bundle for a browser may share the message types, and has no `process`.
if (Number.parseInt(globalThis.process?.versions?.node, 10) < OLDEST_NODE) {
  // `process.emitWarning` prints on the next tick, and a missing built-in can end the process before that.
  console.warn(
    `Relaybox needs Node.js ${OLDEST_NODE} or later, but this is Node.js ${process.versions.node}. Without polyfills, calls fail with errors such as "Map.groupBy is not a function". Upgrade Node.js, or the function's runtime.`,
  );
}
