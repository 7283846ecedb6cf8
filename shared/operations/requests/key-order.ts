/** It runs in the browser too: import nothing from Node. */

/**
 * Sorts the messages of a change, so that it can stop after any of them. A requeue goes through a key from its front,
 * because each message may run at once. A discard begins at the back, because removing the front frees the rest.
 *
 * @param sequenceOf undefined for a message without a key. Those come first, in their given order.
 */
export function inKeyOrder<Message>(
  command: 'requeue' | 'discard',
  messages: readonly Message[],
  sequenceOf: (message: Message) => string | undefined,
): Message[] {
  const unkeyed: Message[] = [];
  const keyed: { message: Message; sequence: bigint }[] = [];
  for (const message of messages) {
    const sequence = sequenceOf(message);
    if (sequence === undefined) unkeyed.push(message);
    else keyed.push({ message, sequence: BigInt(sequence) });
  }
  keyed.sort((a, b) => Number(a.sequence - b.sequence));
  if (command === 'discard') keyed.reverse();
  return [...unkeyed, ...keyed.map(({ message }) => message)];
}
