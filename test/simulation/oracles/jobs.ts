import type { FailedHandling, InboxSettleResult } from '../../../shared/inbox/store/store.ts';
import { NOT_YET } from '../application.ts';
import type { Message, World } from '../world.ts';

/** A `Date` has whole milliseconds. */
const ROUNDING_MS = 1;

/**
 * A job is never taken before its delay or its wait has ended, or after it was cancelled. `NotYet` uses no attempt, and
 * fails a message after exactly `maxTimes` waits, whatever happens in between. `progress` checks that no job is late.
 */
export function jobs(world: World): void {
  world.on('leased', ({ name, cancelled, dueAt = -Infinity }) => {
    const earlyMs = dueAt - world.clock.now;
    if (cancelled) world.violate('cancel', `${name} was claimed after it was cancelled`);
    if (earlyMs > ROUNDING_MS)
      world.violate('never early', `${name} was claimed ${Math.round(earlyMs)} ms early`);
  });
  world.on('job cancelled', ({ name, claims }) => {
    if (claims > 0) world.violate('cancel', `${name} was cancelled although it had been claimed`);
  });

  const startAgain = (message: Message) => Object.assign(message, { waits: 0 });
  // A requeue in the outbox leaves the inbox's row as it is.
  world.on('requeued', (message) => message.received?.lastError === null && startAgain(message));
  world.on('replayed', (message, box) => box === 'inbox' && startAgain(message));

  function written({ message: claimed, reason }: FailedHandling): void {
    const message = world.message(claimed.externalMessageId);
    const { name, received } = message;
    if (reason.startsWith('Still not ready')) {
      if (message.waits !== NOT_YET.maxTimes)
        world.violate('waits', `${name} failed after ${message.waits} waits`);
      return;
    }
    if (received?.retryCount !== claimed.attempt - 1)
      world.violate('waits', `A wait cost ${name} an attempt`);
    // The message went back with its batch, so the wait may be another's.
    if (reason.includes('batch')) return;
    message.waits += 1;
    message.dueAt = world.clock.now + NOT_YET.seconds * 1000;
    if (message.waits > NOT_YET.maxTimes) world.violate('waits', `${name} has waited ${message.waits} times`);
  }

  world.on('stored', ({ method, args, result }) => {
    if (method !== 'inbox.markFailed') return;
    const { settled } = result as InboxSettleResult;
    for (const failure of args[0] as FailedHandling[])
      if (settled.includes(failure.message.rowId) && failure.reason.endsWith(NOT_YET.reason))
        written(failure);
  });
}
