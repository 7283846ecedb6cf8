import type { Pair } from './schedule.ts';

/** A writer or a worker for each thing that operations touch. The gate runs the pairs that include one. */
export const ANCHORS: readonly string[] = [
  'inbox.add to keys a and b',
  'a handler of a message with a key and one without',
  'a relay that publishes',
  'a request that writes the shared row before it adds to key a',
  'a request that writes the shared row after it adds to key a',
  'a handler that moves a schedule on and runs its job',
  'cancel of a waiting job and a due one',
  'sqsConsumer',
];

export const hasAnchor = (pair: Pair): boolean => pair.some(({ name }) => ANCHORS.includes(name));
