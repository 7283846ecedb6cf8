/** Differences from a release that the guards report and that stay, each with its reason. */
type Accepted = Readonly<Record<string, readonly (readonly [finding: RegExp, reason: string])[]>>;

const OPTIONAL = 'The ports must take stores of both releases. Our own stores are typed with every method.';
const RESULT = 'Relaybox makes these values, and they gained a field.';
const GENERIC = 'The compiler cannot relate two copies of this signature. Its arguments are checked apart.';

export const acceptedInApi: Accepted = {
  '0.1.0': [
    [/ OutboxStore\.(bucketsOf|dueLanes|openLane|secondsToNextDue) is gone or/, OPTIONAL],
    [/ OutboxRowView\.held is gone or/, OPTIONAL],
    [/ (Migration|Schema)Report\.legacyIdentity refuses/, RESULT],
    [/postgres Names\.(in|out)boxSequence refuses/, RESULT],
    [/ sqsConsumer is gone or/, GENERIC],
    [
      / Mapping is gone or/,
      'A mapping may return a list or `drop` since 0.2.0, so a caller must expect those.',
    ],
    [/ DestinationLimits\.type is gone or/, 'It gained `sns`.'],
    [/ [Nn]eeds\.\w+ is gone or/, 'The rights are data, and they changed.'],
    [/ (in|out)boxFaults is gone or/, 'The lists grew. The old names are still accepted as faults.'],
    [
      / (KyselyTransaction\.executeQuery|PrismaTransaction\.\$transaction) /,
      'These describe an ORM, and take more of its versions.',
    ],
    [
      / (InboxTables\.(broken|find|insert|key|nextTypes|receipts|rows)|OutboxTables\.(broken|due|inOrder|lanes?|record|rows)|MemoryInboxStore\.(begin|end|markProcessed|receive)) is gone or/,
      'These expose the records inside the in-memory stores, which follow the tables.',
    ],
  ],
  '0.2.0': [
    [/ InboxStore\.(differsFromReceipt|markAvailable|markEnded|markUnavailable|renew) is gone or/, OPTIONAL],
    [/ OutboxStore\.(applyKeyPolicy|markUnavailable|recordCycle|survey) is gone or/, OPTIONAL],
    [/ OutboxRowView\.parked is gone or/, OPTIONAL],
    [/ (Migration|Schema)Report\.seedIdentity refuses/, RESULT],
    [/ PostgresDatabase\.withClient refuses/, RESULT],
    [/ inboxFaults is gone or/, 'The list grew.'],
    [/ defineMessages is gone or/, GENERIC],
    [/ TestRelaybox refuses/, 'Only `testRelaybox` can supply the constructor’s argument.'],
  ],
  '0.3.0': [[/ defineMessages is gone or/, GENERIC]],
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
