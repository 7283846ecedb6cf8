import { callbackify, promisify } from 'node:util';

/**
 * Resolves when no microtask is left, and before any timer or I/O. `callbackify` calls back through Node's own
 * `process.nextTick`. Jest's fake timers replace the one that our code sees, so a wait for that one would never end.
 */
export const afterMicrotasks: () => Promise<void> = promisify(callbackify(async (): Promise<void> => {}));
