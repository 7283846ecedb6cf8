/**
 * PgBouncer replaces our names with a counter. If two PgBouncers share a further pooler that swaps sessions, one name can
 * therefore lead to another statement, and no login reveals that setup.
 *
 * So a named statement declares further parameters there, which its text does not use. Their types spell a hash of its
 * name. Each value fits only its own type, so the server refuses to bind them to any other statement.
 */
import { createHash } from 'node:crypto';

export interface TypedValue {
  readonly oid: number;
  readonly value: string;
}

const DIGITS: readonly TypedValue[] = [
  { oid: 16, value: 't' }, // boolean
  { oid: 23, value: '2' }, // integer
  { oid: 600, value: '(0,0)' }, // point
  { oid: 1009, value: '{}' }, // text[]
];

/** Two statements get the same signature once in 16 million times. */
const LENGTH = 12;

export function signatureOf(name: string): TypedValue[] {
  const bytes = createHash('sha256').update(name).digest().subarray(0, LENGTH);
  return Array.from(bytes, (byte) => DIGITS[byte % DIGITS.length] as TypedValue);
}
