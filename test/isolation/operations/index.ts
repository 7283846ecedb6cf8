import { eraseOperations } from './erase.ts';
import { inboxOperations } from './inbox.ts';
import { jobOperations } from './jobs.ts';
import type { Operation } from './operation.ts';
import { outboxOperations } from './outbox.ts';
import { scheduleOperations } from './schedules.ts';
import { sharedRowOperations } from './shared-row.ts';

export { meet, type Operation } from './operation.ts';

/** Everything that writes. A new entry meets every other entry, and loses its connection at each statement. */
export const operations: readonly Operation[] = [
  ...inboxOperations,
  ...outboxOperations,
  ...eraseOperations,
  ...sharedRowOperations,
  ...jobOperations,
  ...scheduleOperations,
];
