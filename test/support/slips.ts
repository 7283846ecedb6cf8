/** The warnings of a slip that loses a message. No page and no example may cause one. */
export const SLIPS =
  /your code returned|A handler returned|outbox\.add skipped|after their transaction had committed/;
