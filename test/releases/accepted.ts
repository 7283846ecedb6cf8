/** Differences from a release that the guards report and that stay, each with its reason. */
type Accepted = Readonly<Record<string, readonly (readonly [finding: RegExp, reason: string])[]>>;

const OPTIONAL =
  'Another release lacks these, and a program for 0.3.0 may set them to undefined. Our own stores have them all.';
const OMISSIBLE =
  'Programs can make these and read each member. Only a copy of the type that requires `withClient` or an identity flag refuses them.';
const GENERIC = 'The compiler cannot relate two copies of this signature. The files in `programs` call it.';
const ONLY_TYPE = 'Only its type is exported, so no program can call this constructor.';
const FAULTS = 'The type lists the faults in order, and the list grew. Every earlier name is still a fault.';

export const acceptedInApi: Accepted = {
  '0.1.0': [
    [/ OutboxStore\.(bucketsOf|dueLanes|openLane|secondsToNextDue) is gone or/, OPTIONAL],
    [/ OutboxRowView\.held is gone or/, OPTIONAL],
    [/ ((Migration|Schema)Report|PostgresDatabase) is gone or/, OMISSIBLE],
    [
      /postgres Names\.(in|out)boxSequence refuses/,
      'The statements need both sequences, so names without them could not work. `postgresNames` makes them.',
    ],
    [/ sqsConsumer is gone or/, GENERIC],
    [/ Mapping is gone or/, 'A mapping of 0.2.0 may return a list or `drop`, so a caller must expect those.'],
    [
      / DestinationLimits\.type is gone or/,
      'A program for 0.2.0 may write `sns`, so a reader must expect it.',
    ],
    [
      / [Nn]eeds\.\w+ is gone or/,
      'The types spelled out the rights, and those changed, as to `SELECT (id)`.',
    ],
    [/ (in|out)boxFaults is gone or/, FAULTS],
    [
      / (KyselyTransaction\.executeQuery|PrismaTransaction\.\$transaction) is gone or/,
      'These take every value that they took. Since 0.2.0 they take more, so what a reader gets is `unknown`.',
    ],
    [
      / (InboxTables\.(find|insert|key|nextTypes|receipts|rows)|OutboxTables\.(due|inOrder|lanes?|record|rows)|MemoryInboxStore\.(begin|end)) is gone or/,
      'These expose the records and transactions inside the in-memory stores, which follow the tables.',
    ],
  ],
  '0.2.0': [
    [/ InboxStore\.(differsFromReceipt|markAvailable|markEnded|markUnavailable|renew) is gone or/, OPTIONAL],
    [/ OutboxStore\.(applyKeyPolicy|markUnavailable|recordCycle|survey) is gone or/, OPTIONAL],
    [/ OutboxRowView\.parked is gone or/, OPTIONAL],
    [/ (Migration|Schema)Report is gone or/, OMISSIBLE],
    [/ inboxFaults is gone or/, FAULTS],
    [/ defineMessages is gone or/, GENERIC],
    [/ TestRelaybox refuses/, ONLY_TYPE],
  ],
  '0.3.0': [
    [/ ((Migration|Schema)Report|PostgresDatabase) is gone or/, OMISSIBLE],
    [/ defineMessages is gone or/, GENERIC],
    [/ TestRelaybox refuses/, ONLY_TYPE],
  ],
  '0.4.0': [
    [/ defineMessages is gone or/, GENERIC],
    [/ TestRelaybox refuses/, ONLY_TYPE],
  ],
  '0.5.0': [
    [/ defineMessages is gone or/, GENERIC],
    [/ TestRelaybox refuses/, ONLY_TYPE],
  ],
  '0.6.0': [
    [/ defineMessages is gone or/, GENERIC],
    [/ TestRelaybox refuses/, ONLY_TYPE],
  ],
  '0.7.0': [
    [/ defineMessages is gone or/, GENERIC],
    [/ TestRelaybox refuses/, ONLY_TYPE],
  ],
  '0.8.0': [
    [/ defineMessages is gone or/, GENERIC],
    [/ TestRelaybox refuses/, ONLY_TYPE],
  ],
  '0.9.0': [
    [/ defineMessages is gone or/, GENERIC],
    [/ TestRelaybox refuses/, ONLY_TYPE],
  ],
  '0.10.0': [
    [/ defineMessages is gone or/, GENERIC],
    [/ TestRelaybox refuses/, ONLY_TYPE],
  ],
  '0.11.0': [
    [/ defineMessages is gone or/, GENERIC],
    [/ TestRelaybox refuses/, ONLY_TYPE],
  ],
  '0.12.0': [
    [/ defineMessages is gone or/, GENERIC],
    [/ TestRelaybox refuses/, ONLY_TYPE],
  ],
  '0.13.0': [[/ defineMessages is gone or/, GENERIC]],
  '0.14.0': [[/ defineMessages is gone or/, GENERIC]],
  '0.15.0': [[/ defineMessages is gone or/, GENERIC]],
  '0.16.0': [[/ defineMessages is gone or/, GENERIC]],
};

export const acceptedInCli: Accepted = {
  '0.1.0': [
    [/^local argument 1/, 'It only passed on --port, --verbose and --json, which `local` takes itself.'],
  ],
  '0.2.0': [
    [/^(purge inbox --older-than 3|requeue #2) --yes → /, '0.2.0 refused these, and 0.1.0 ran them.'],
  ],
};

/** The findings that no entry accepts, and the entries that accept nothing. */
export function unaccepted(findings: readonly string[], entries: Accepted[string] = []): string[] {
  const patterns = entries.map(([pattern]) => pattern);
  return [
    ...findings.filter((finding) => !patterns.some((pattern) => pattern.test(finding))),
    ...patterns
      .filter((pattern) => !findings.some((finding) => pattern.test(finding)))
      .map((pattern) => `Remove ${pattern} from accepted.ts: it matches nothing`),
  ];
}
