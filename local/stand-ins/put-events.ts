/** AWS's validation of PutEvents, with the limits of the classic bus. */
import { parseObject } from '../../shared/message/envelope/json.ts';

/** An entry as the SDK sends it. */
export interface PutEventsEntry {
  readonly Time?: number;
  readonly Source?: string;
  readonly DetailType?: string;
  readonly Detail?: string;
  readonly EventBusName?: string;
  readonly Resources?: readonly string[];
  readonly TraceHeader?: string;
}

/** The result for an entry that AWS refuses. */
interface Refusal {
  readonly ErrorCode: string;
  readonly ErrorMessage: string;
}

/** All entries of a call together must be smaller. Decimal, the stricter reading of "1 MB". */
const CALL_BYTES = 1_000_000;
const JSON_DEPTH = 1000;

/** Returns AWS's reason if it would refuse the whole call with a `ValidationException`. */
export function refuseCall(entries: readonly PutEventsEntry[]): string | undefined {
  if (entries.length < 1) return constraint('entries', 'have length greater than or equal to 1');
  if (entries.length > 10) return constraint('entries', 'have length less than or equal to 10');
  for (const [index, { TraceHeader = '', EventBusName = 'default' }] of entries.entries()) {
    const path = `entries.${index + 1}.member`;
    if (TraceHeader.length > 500)
      return constraint(`${path}.traceHeader`, 'have length less than or equal to 500');
    // An illegal name makes the call malformed, unlike a legal name of a missing bus.
    if (!/^(arn:[\w:/.-]+|[\w./-]+)$/.test(EventBusName))
      return constraint(`${path}.eventBusName`, 'satisfy the pattern');
  }
  if (entries.every((entry) => !entry.Source && !entry.DetailType && !entry.Detail))
    return 'Parameter(s) Source, DetailType and Detail must be specified.';
  const bytes = entries.reduce((sum, entry) => sum + entryBytes(entry), 0);
  return bytes < CALL_BYTES ? undefined : 'Total size of the entries in the request is over the limit.';
}

/** Returns the error if AWS would refuse this entry. */
export function refuseEntry(entry: PutEventsEntry): Refusal | undefined {
  const missing = (['Source', 'DetailType', 'Detail'] as const).find((field) => !entry[field]);
  if (missing) return invalid(missing, 'is a required argument');
  const { Source = '', DetailType = '', Detail = '' } = entry;
  if (Source.startsWith('aws.'))
    return { ErrorCode: 'NotAuthorizedForSourceException', ErrorMessage: 'Not authorized for the source.' };
  if (Source.length > 256) return invalid('Source', 'must be at most 256 characters');
  if (DetailType.length > 128) return invalid('DetailType', 'must be at most 128 characters');
  const detail = parseObject(Detail);
  if (detail && depthIsLegal(detail)) return undefined;
  return { ErrorCode: 'MalformedDetail', ErrorMessage: 'Detail is malformed.' };
}

/** An entry's size as AWS counts it. */
export function entryBytes(entry: PutEventsEntry): number {
  const texts = [entry.Source, entry.DetailType, entry.Detail, ...(entry.Resources ?? [])];
  const time = entry.Time === undefined ? 0 : 14;
  return texts.reduce((sum, text) => sum + Buffer.byteLength(text ?? ''), time);
}

/** Iterates by level, because deep JSON would overflow a recursive walk. */
function depthIsLegal(value: object): boolean {
  let level: object[] = [value];
  for (let depth = 1; level.length > 0; depth += 1) {
    if (depth > JSON_DEPTH) return false;
    level = level
      .flatMap((item) => Object.values(item))
      .filter((item) => item !== null && typeof item === 'object');
  }
  return true;
}

function constraint(path: string, rule: string): string {
  return `1 validation error detected: Value at '${path}' failed to satisfy constraint: Member must ${rule}`;
}

function invalid(field: string, rule: string): Refusal {
  const ErrorMessage = `Parameter ${field} is not valid. Reason: ${field} ${rule}.`;
  return { ErrorCode: 'InvalidArgument', ErrorMessage };
}
