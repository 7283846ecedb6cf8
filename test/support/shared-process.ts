/**
 * Runs before each database file that shares its process. The file gets new copies of the product and of the test
 * helpers, and the process's first environment. Only the packages in node_modules stay loaded, which is the saving.
 */
import pg from 'pg';
import { afterAll, expect, vi } from 'vitest';

const ADVICE = 'Add the comment "// Needs its own process." to this test file.';
const FIRST_ENVIRONMENT = Symbol.for('tests.firstEnvironment');

function restoreEnvironment(): void {
  vi.unstubAllEnvs();
  globalThis[FIRST_ENVIRONMENT] ??= { ...process.env };
  const first = globalThis[FIRST_ENVIRONMENT];
  for (const name of Object.keys(process.env)) if (!(name in first)) delete process.env[name];
  Object.assign(process.env, first);
}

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

vi.useRealTimers();
vi.unstubAllGlobals();
restoreEnvironment();
forgetProduct();

// Node and the driver print some warnings only once, so "no warning" could pass by luck here. This refuses a spy.
Object.defineProperty(process, 'emitWarning', { writable: false, configurable: false });

const before = lastingState();
afterAll(() => {
  vi.restoreAllMocks();
  expect(lastingState(), `This change would reach the next file. ${ADVICE}`).toEqual(before);
});
