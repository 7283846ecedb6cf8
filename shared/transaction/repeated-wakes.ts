/**
 * On `asPool(tx)`, the application's COMMIT only ends a savepoint. So the `wake()` that follows it leaves while the
 * message is still invisible, and must be sent again after the real commit.
 */
import { isDeepStrictEqual } from 'node:util';
import { type RepeatedWake, runningCalls } from '../core/running-calls.ts';

/**
 * Has each transaction that surrounds the running code send this wake after its commit. Behind `transactional()`, that
 * can include concurrent requests, once for each outbox. So a program should create its outbox once, and not for each
 * request.
 */
export function repeatAfterCommit(wake: RepeatedWake): void {
  const inContext = runningCalls().flatMap(({ transaction }) => transaction ?? []);
  for (const { repeatedWakes: wakes } of inContext) {
    const isListed = wakes.some(
      ({ sender, args }) => sender === wake.sender && isDeepStrictEqual(args, wake.args),
    );
    if (!isListed) wakes.push(wake);
  }
}
