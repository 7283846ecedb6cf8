import type { ListedMessage } from '../responses/index.ts';

/** When a message ended, or when it was created if it hasn't. */
export function timeOf({ endedAt, createdAt }: ListedMessage): string {
  return endedAt ?? createdAt;
}

/** A row of the outbox and one of the inbox can have the same id. */
export function identityOf({ lane, id }: ListedMessage): string {
  return `${lane.box} ${id}`;
}

/** A search meets a message twice if it ends meanwhile. The later sight of it counts. */
export function newestFirst<Each extends ListedMessage>(messages: readonly Each[]): Each[] {
  const distinct = new Map(messages.map((message) => [identityOf(message), message]));
  return [...distinct.values()].sort((a, b) => timeOf(b).localeCompare(timeOf(a)));
}
