import type { ClaimedInboxMessage } from './store.ts';

/** A key, with the token of the lease to end. Without a token, a running lease is left alone. */
export interface KeyLease {
  readonly consumer: string;
  readonly source: string;
  readonly partitionKey: string | null;
  readonly lockToken?: string | null;
}

export function hasKey({ partitionKey }: Pick<KeyLease, 'partitionKey'>): boolean {
  return partitionKey !== null;
}

/** The same text for the same key. Undefined if there is none. */
export function keyOf({ consumer, source, partitionKey }: KeyLease): string | undefined {
  return partitionKey === null ? undefined : JSON.stringify([consumer, source, partitionKey]);
}

/** The keys of messages that are being settled, once each. A key's lease ends with the last message that it covers. */
export function keyLeasesOf(messages: readonly ClaimedInboxMessage[]): KeyLease[] {
  const keys = new Map<string, KeyLease>();
  for (const message of messages) {
    const key = keyOf(message);
    if (key === undefined || keys.get(key)?.lockToken) continue;
    keys.set(key, { ...message, lockToken: message.followed ? null : message.lockToken });
  }
  return [...keys.values()];
}

/** Sets `followed` on all but the last message of each key. */
export function markFollowed(messages: readonly ClaimedInboxMessage[]): ClaimedInboxMessage[] {
  const last = new Map(messages.map((message) => [keyOf(message), message]));
  return messages.map((message) =>
    message.partitionKey === null || last.get(keyOf(message)) === message
      ? message
      : { ...message, followed: true },
  );
}

/** True for a message that no batch may hold, and that takes no followers. */
export function needsOwnTransaction({ failedBefore, ending }: ClaimedInboxMessage): boolean {
  return failedBefore === true || ending !== undefined;
}
