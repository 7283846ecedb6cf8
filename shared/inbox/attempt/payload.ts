/** Turns a payload's text into what its handler gets. Errors and warnings name paths, never values. */
import type { StandardSchemaV1 } from '@standard-schema/spec';
import { Rejected } from '../../core/errors.ts';
import type { Logger } from '../../core/telemetry.ts';
import { everyMember, type LargeNumber, parseNumbers, pathOf } from '../../message/numbers.ts';
import { expectation, issuePaths } from '../../message/schema.ts';

/** How a payload's numbers are read. */
export interface NumberOptions {
  /**
   * What an integer beyond 2^53 becomes. `number` rounds it without a warning.
   * @default - a schema gets the digits as a string; without a schema it is rounded, with a warning
   */
  readonly largeIntegers?: 'string' | 'bigint' | 'number' | undefined;
}

interface PayloadRules<Payload> extends NumberOptions {
  readonly schema: StandardSchemaV1<unknown, Payload> | undefined;
  readonly raw: boolean | undefined;
  readonly warn: Logger['warn'];
}

type Convert = (number: LargeNumber) => unknown;

const conversions = {
  string: ({ digits }) => digits,
  bigint: ({ digits }) => (isInteger(digits) ? BigInt(digits) : digits),
  number: ({ value }) => value,
} satisfies Record<string, Convert>;

const digitsIfRounded: Convert = ({ rounded, digits, value }) => (rounded ? digits : value);

/** Parses and validates a payload. Throws `Rejected`. */
export async function readPayload<Payload>(text: string, rules: PayloadRules<Payload>): Promise<Payload> {
  const { schema, raw, largeIntegers } = rules;
  // Without a schema the application says what its payload is.
  if (raw) return schema ? await validated(schema, text, []) : (text as Payload);
  const convert = conversions[largeIntegers ?? 'number'];
  const { value, large } = parse(text, schema && !largeIntegers ? digitsIfRounded : convert);
  if (!schema) {
    const rounded = largeIntegers ? [] : large.filter((number) => number.rounded);
    if (rounded.length > 0) {
      rules.warn(
        "The handler gets a rounded value for an integer that is too large for a JavaScript number. To get its digits, set largeIntegers: 'string'",
        { paths: pathsOf(rounded) },
      );
    }
    return value as Payload;
  }
  if (largeIntegers === 'number' || large.length === 0) return await validated(schema, value, []);
  let output = await validated(schema, value, large);
  // A number can print as its digits and still convert to another bigint.
  if (!largeIntegers && changedIn(output, large).length > 0)
    output = await validated(schema, parse(text, conversions.string).value, large);
  const changed = changedIn(output, large);
  if (changed.length > 0) throw unfit(`The handler's schema rounds a value. ${advice(changed)}`);
  return output;
}

function parse(text: string, convert: Convert): { value: unknown; large: LargeNumber[] } {
  const large: LargeNumber[] = [];
  try {
    const value = parseNumbers(text, (number) => {
      large.push(number);
      return convert(number);
    });
    return { value, large };
  } catch {
    // The parser's own message quotes the payload.
    throw unfit('The payload is not valid JSON. Set raw: true to accept any text.');
  }
}

/** The numbers that a schema turned into another number or bigint, as `z.coerce.number()` does. */
function changedIn(output: unknown, large: readonly LargeNumber[]): LargeNumber[] {
  const values = new Set<unknown>();
  const atPath = new Map<string, unknown>();
  for (const member of everyMember(output)) {
    if (typeof member.value !== 'number' && typeof member.value !== 'bigint') continue;
    values.add(member.value);
    atPath.set(pathOf(member), member.value);
  }
  // A schema may move a field, so look for a rounded value everywhere. Skip the values that the payload already had.
  for (const { digits, value, rounded } of large) {
    if (!rounded) values.delete(value);
    if (isInteger(digits)) values.delete(BigInt(digits));
  }
  return large.filter(({ digits, value, rounded, member }) => {
    const wrong: unknown[] = rounded ? [value] : [];
    if (Number.isFinite(value) && String(BigInt(value)) !== digits) wrong.push(BigInt(value));
    return wrong.some((each) => values.has(each) || atPath.get(pathOf(member)) === each);
  });
}

async function validated<Payload>(
  schema: StandardSchemaV1<unknown, Payload>,
  payload: unknown,
  large: readonly LargeNumber[],
): Promise<Payload> {
  const result = await schema['~standard'].validate(payload);
  if (result.issues === undefined) return result.value;
  const { length } = result.issues;
  const paths = issuePaths(result.issues);
  const shown = paths.map((path) => path.replace(/^\./, '') || 'its top').join(', ');
  const involved = large.filter(({ member }) => paths.some((path) => pathOf(member, '').startsWith(path)));
  const mismatch = `The payload does not match the handler's schema at ${shown} (${length} ${length === 1 ? 'issue' : 'issues'})${expectation(result.issues)}`;
  throw unfit(involved.length > 0 ? `${mismatch}. ${advice(involved)}` : mismatch);
}

function advice(numbers: readonly LargeNumber[]): string {
  return `The integer at ${pathsOf(numbers).join(', ')} is too large for a JavaScript number. Read its digits with z.coerce.string() or z.coerce.bigint(), or set largeIntegers: 'number' to round it`;
}

function pathsOf(numbers: readonly LargeNumber[]): string[] {
  return numbers.slice(0, 10).map(({ member }) => pathOf(member));
}

/** Converting to a bigint takes more than linear time, so a sender must not choose the length. */
function isInteger(digits: string): boolean {
  return /^-?\d{1,1000}$/.test(digits);
}

/** The fault is in the payload, so a stack of Relaybox's own frames would only distract. */
function unfit(reason: string): Rejected {
  return Object.assign(new Rejected(reason), { stack: undefined });
}
