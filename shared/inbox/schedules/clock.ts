/** The time by which schedules go. The test kit's runs ahead of the database's. */
export interface Clock {
  now(): number;
  aheadMs(): number;
}

export const realClock: Clock = { now: () => Date.now(), aheadMs: () => 0 };
