/** Runs before each file that shares its process, and undoes what the file before it may have left. */
import { afterAll, vi } from 'vitest';

const FIRST_ENVIRONMENT = Symbol.for('tests.firstEnvironment');

function restoreEnvironment(): void {
  vi.unstubAllEnvs();
  globalThis[FIRST_ENVIRONMENT] ??= { ...process.env };
  const first = globalThis[FIRST_ENVIRONMENT];
  for (const name of Object.keys(process.env)) if (!(name in first)) delete process.env[name];
  Object.assign(process.env, first);
}

vi.useRealTimers();
vi.unstubAllGlobals();
restoreEnvironment();

// Node and the driver print some warnings only once, so "no warning" could pass by luck here. This refuses a spy.
Object.defineProperty(process, 'emitWarning', { writable: false, configurable: false });

afterAll(() => void vi.restoreAllMocks());
