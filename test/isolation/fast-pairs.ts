/** The pairs that `npm test` runs. They are named, so that a new operation cannot push one out. */
export const FAST_PAIRS: readonly string[] = [
  'a handler of key a that writes the shared row after it adds beside a request that writes the shared row after it adds to key a',
  'a handler that finds an outdated key beside inbox.add to keys a and b',
  'a handler that stops blocking keys beside inbox.add to keys a and b',
  'cancel of a message that is due beside replay of an outbox message without a key',
  'inbox.add to keys a and b beside inbox.add to keys a and b',
  'ingest to keys b and a beside repair of a missing inbox key',
  'requeue --now of a head that waits in its inbox key beside ingest to keys b and a',
  'requeue --now of a head that waits in its outbox key beside a handler that adds to the outbox',
  'requeue --now of a head that waits in its outbox key beside requeue with a new payload in the outbox',
  // This one notices an operator's command that does not lock its key.
  'requeue of a head that blocks its inbox key beside requeue --now of a head that waits in its inbox key',
];
