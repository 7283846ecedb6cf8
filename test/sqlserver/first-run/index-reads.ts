/** An operator of a query plan that reads one of our indexes. */
export interface IndexRead {
  readonly index: string;
  readonly alias: string;
  /** Such as `Index Seek`, `Clustered Index Scan` or `Key Lookup`. */
  readonly operator: string;
  /** The columns in its seek predicates. */
  readonly sought: readonly string[];
}

const OBJECT =
  /<Object [^>]*Table="\[(?:Outbox|Inbox)(?:Messages|Keys|Leases)\]"[^>]* Index="\[(\w+)\]"[^>]*/;

/** Every read of an index in plans given as XML. */
export function indexReads(plans: readonly string[]): IndexRead[] {
  return plans
    .flatMap((plan) => plan.split('<RelOp ').slice(1))
    .flatMap((xml) => {
      const operator = /PhysicalOp="([^"]*(?:Seek|Scan))"/.exec(xml)?.[1];
      const [object = '', index] = OBJECT.exec(xml) ?? [];
      if (!operator || !index) return [];
      const ranges = xml.match(/<RangeColumns>.*?<\/RangeColumns>/gs)?.join() ?? '';
      return {
        index,
        alias: /Alias="\[(\w+)\]"/.exec(object)?.[1] ?? '',
        operator: /Lookup="(?:1|true)"/.test(xml) ? 'Key Lookup' : operator,
        sought: [...new Set(ranges.match(/(?<= Column=")\w+/g))],
      };
    });
}

/** The column without which a seek of an index would still pass other workers' rows. */
const narrowing: readonly (readonly [index: RegExp, column: string])[] = [
  [/^IX_OutboxMessages_due$/, 'Bucket'],
  [/^IX_OutboxMessages_key$/, 'PartitionKey'],
  [/^IX_Inbox\w+_(?:ready|waiting|due)$/, 'LaneDigest'],
  [/^IX_Inbox\w+_turns$/, 'TenantDigest'],
  [/^IX_InboxMessages_(?:key|blocking|jobs)$/, 'KeyDigest'],
  [/^IX_InboxMessages_(?:identity|lookup)$/, 'Identity'],
  [/^PK_+OutboxLe/, 'Bucket'],
];

/** True for a scan, a seek that lacks the column that narrows it, and any read of an index of the .NET package. */
export function isWide({ index, alias, operator, sought }: IndexRead): boolean {
  if (operator.endsWith('Scan') || /_Polling$|^UX_/.test(index)) return true;
  // Only the fence, as `l`, promises to read single leases.
  if (index.includes('OutboxLe') && alias !== 'l') return false;
  return narrowing.some(([pattern, column]) => pattern.test(index) && !sought.includes(column));
}

/** One line of the report. */
export function described({ index, alias, operator, sought }: IndexRead): string {
  return `${index} AS ${alias}: ${operator} (${sought.join(', ')})`;
}
