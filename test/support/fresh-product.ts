/**
 * Runs before each database file that shares its process. The file gets new copies of the product and of the test
 * helpers. Only the packages in node_modules stay loaded, which is the saving.
 */
import pg from 'pg';
import { afterAll, expect, vi } from 'vitest';

const ADVICE = 'Put ".alone" into the name of this test file, as in "store.alone.db.test.ts".';

function forgetProduct(): void {
  vi.resetModules();
  // Copies of Relaybox find each other under these keys.
  for (const key of Object.getOwnPropertySymbols(globalThis))
    if (key.description?.startsWith('relaybox.')) delete globalThis[key];
  // Each copy of the test kit adds a listener for the process's end.
  process.setMaxListeners(0);
}

/** What a test can change in the packages that stay loaded, or in Node, and what the product would then notice. */
function lastingState() {
  return {
    defaults: { ...pg.defaults },
    parsers: Object.values(pg.types.builtins).map((type) => pg.types.getTypeParser(type)),
    query: pg.Client.prototype.query,
    tracing: { ...globalThis[Symbol.for('opentelemetry.js.api.1')] },
    folder: process.cwd(),
  };
}

forgetProduct();

const before = lastingState();
afterAll(() => {
  // This hook runs before that of `shared-process.ts`, and a spy is no lasting change.
  vi.restoreAllMocks();
  expect(lastingState(), `This change would reach the next file. ${ADVICE}`).toEqual(before);
});
