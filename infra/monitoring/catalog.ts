/** What an alarm tells the person on call, and how long a problem must last before it fires. */
export interface AlarmRule {
  readonly what: string;
  readonly todo: string;
  /** Fires when the first number of periods, out of the second, are bad. @default [1, 1] */
  readonly when?: readonly [bad: number, outOf: number];
}

/** A failover or deployment causes one bad period. Two out of three means a real problem. */
const LASTING = [2, 3] as const;

/** Every alarm, by its heading in docs/metrics.md. */
export const catalog = {
  OldestDueAge: {
    what: 'A message is overdue.',
    todo: 'Run "relaybox doctor". It shows whether the type is throttled or at its rate, or whether its relay or handler is missing or too slow.',
  },
  FailedMessages: {
    what: 'Messages have failed and will not be retried.',
    todo: 'View their errors with "relaybox failed". Fix the cause, then requeue or discard the messages.',
  },
  UnavailableLanes: {
    what: 'A destination, or a service that a handler calls, is unavailable.',
    todo: 'Run "relaybox status" to see the error. Relaybox keeps probing and resumes on its own.',
    when: [2, 2],
  },
  LostLeases: {
    what: 'Leases keep expiring while workers are still running.',
    todo: 'Check whether the database or the broker is slow, or whether a second worker is using the same tables.',
    when: [3, 12],
  },
  FunctionErrors: {
    what: 'A function keeps failing.',
    todo: 'Check its logs. The database may be down or rejecting the login.',
    when: LASTING,
  },
  QueueAge: {
    what: 'A message has been waiting in a queue for too long.',
    todo: 'Check whether the function that reads the queue is failing or being throttled. Make sure that the event source is enabled.',
  },
  DeadLetters: {
    what: 'There are messages in a dead-letter queue.',
    todo: "Find the cause in the function's logs and fix it. Then redrive the dead-letter queue.",
  },
  MaintainNotRunning: {
    what: 'The maintain function is failing or not running. Old rows are not being deleted, and most other alarms have no data.',
    todo: "Check the function's schedule and logs.",
  },
  HeldSnapshot: {
    what: 'A transaction has been open for 15 minutes, or a million dead rows are waiting to be vacuumed. Delivery will slow down.',
    todo: 'End the old transaction, or check that vacuum is running.',
    when: [2, 2],
  },
  Storage: {
    what: "Relaybox's tables have reached their size threshold.",
    todo: 'Look for a backlog or for message types without a handler. If you find neither, shorten the retention period or raise maxTableSize.',
  },
  SharedTables: {
    what: "Two deployments have served the same destination or message type in the same tables for 15 minutes. Each takes the other's messages.",
    todo: 'Run "relaybox doctor" to see their names. Give each service and stage a schema or a database of its own.',
  },

  RelayNotRunning: {
    what: 'The relay is failing or not running. Nothing is being published.',
    todo: "Check the relay's schedule, reserved concurrency and logs.",
  },
  BlockedKeys: {
    what: 'A Failed message is blocking later messages with the same key.',
    todo: 'Requeue or discard the Failed message.',
  },
  UnhandledTypes: {
    what: 'Messages are due, but no handler is running for their type.',
    todo: 'Deploy a handler for that type, or discard the messages.',
  },
  UnknownDestinations: {
    what: 'Messages are due, but no relay serves their destination.',
    todo: 'Add the destination to a relay, or discard the messages.',
  },
  ExpiredLeases: {
    what: 'Leases have expired and no worker has taken over.',
    todo: 'Look for timeouts and out-of-memory errors.',
    when: [3, 3],
  },
  Retried: {
    what: 'Messages in one lane have been failing for an hour.',
    todo: 'Find the message with the most attempts, and read its errors with "relaybox show".',
    when: [6, 6],
  },
  DuplicatesThatDiffer: {
    what: 'A sender used the same id for two different messages. The second message was dropped.',
    todo: 'Find the id in the ingest or consumer logs.',
  },
  HopLimit: {
    what: 'Messages are triggering each other in a loop.',
    todo: 'Run "relaybox failed" to see which message types are involved. Break the loop, then discard the messages.',
  },
  FunctionThrottles: {
    what: 'Lambda keeps throttling a function.',
    todo: "Raise the function's reserved concurrency or the account's concurrency limit.",
    when: LASTING,
  },
  FunctionTimeouts: {
    what: 'A function keeps reaching or nearly reaching its timeout.',
    todo: 'Find out what the function is waiting for, or give it more time or memory.',
    when: LASTING,
  },
  RecursionDrops: {
    what: 'Lambda mistook a chain of messages for a loop and dropped some invocations.',
    todo: "Set the function's recursive loop detection to Allow.",
  },
  DatabaseConnections: {
    what: 'The database has reached 80% of its connection limit.',
    todo: 'Find out which clients are holding connections. Reduce concurrency or parallelism, or raise the connection limit.',
    when: [3, 3],
  },
} as const satisfies Record<string, AlarmRule>;

export type AlarmName = keyof typeof catalog;
