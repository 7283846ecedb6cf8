/** What SQS and SNS accept in a message's attributes, and how they count them. */
import { unsendable } from '../../core/text.ts';

export type Broker = 'SQS' | 'SNS';

/** A message's attributes, by their type. */
export interface Attributes {
  readonly attributes: Readonly<Record<string, string>>;
  readonly binaryAttributes?: Readonly<Record<string, Buffer>>;
}

const BEYOND_FFFF = /[\u{10000}-\u{10FFFF}]/u;
const NAME = /^(?!aws\.|amazon\.)[\w-]+(?:\.[\w-]+)*$/i;

export function acceptsName(name: string): boolean {
  return name.length <= 256 && NAME.test(name);
}

/** SNS refuses a whole batch for one character beyond U+FFFF, such as an emoji, in a String attribute. */
export function acceptsValue(broker: Broker, value: string): boolean {
  if (value === '' || unsendable(value)) return false;
  return broker === 'SQS' || !BEYOND_FFFF.test(value);
}

/** Writes the characters beyond U+FFFF of a JSON text as escapes, which SNS accepts. */
export function escapeBeyondFfff(json: string): string {
  return json.replace(/[\uD800-\uDFFF]/g, (half) => `\\u${half.charCodeAt(0).toString(16)}`);
}

/**
 * SNS's filter reads each String attribute as the inside of a JSON string, also one that the filter does not name. If it
 * cannot, the subscription gets nothing.
 */
export function passesFilters(value: string): boolean {
  return !/["\\\t\n\r]/.test(value);
}

/** The names, types and values of the attributes all count towards a message's size. */
export function attributeBytes({ attributes, binaryAttributes = {} }: Attributes): number {
  let bytes = 0;
  for (const [name, value] of Object.entries(attributes))
    bytes += name.length + 'String'.length + Buffer.byteLength(value);
  for (const [name, value] of Object.entries(binaryAttributes))
    bytes += name.length + 'Binary'.length + value.length;
  return bytes;
}
