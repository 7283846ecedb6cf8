/** The kinds of value in an operator's request. */
import * as v from 'valibot';
import { text, whole } from '../../core/input.ts';
import { isUuid } from '../../message/id.ts';

// PostgreSQL can't store NUL in text.
const withoutNul = v.excludes<string, '\0', string>('\0', 'a string with no NUL characters');

export const string = (max: number, min = 1) => v.pipe(text(min, max), withoutNul);

/** Its length counts an emoji as one character, where `length` counts two. */
export const tenant = v.pipe(
  v.custom<string>(
    (value) => typeof value === 'string' && /^.{1,200}$/su.test(value),
    'a string of 1 to 200 characters',
  ),
  withoutNul,
);

const uuidOrBlank = v.pipe(
  v.string('a UUID'),
  v.trim(),
  v.toLowerCase(),
  v.check((id) => id === '' || isUuid(id), 'a UUID'),
);

export const idOrEnding = v.pipe(
  v.string('a UUID'),
  // The console shows an ending behind an ellipsis, which gets copied with it.
  v.transform((id) => id.trim().toLowerCase().replace(/^…/, '')),
  v.check((id) => isUuid(id) || /^[\da-f]{12}$/.test(id), 'a UUID, or its last 12 characters'),
);

export const idList = (most: number) =>
  v.pipe(
    v.array(uuidOrBlank, 'a list of UUIDs'),
    // A file that was split into lines has empty rows.
    v.transform((list) => list.filter((id) => id !== '')),
    v.check(({ length }) => length >= 1 && length <= most, `a list of 1 to ${most} UUIDs`),
    v.transform((list) => [...new Set(list)]),
  );

const TIME = 'an ISO 8601 timestamp with a time zone, or an age in seconds';
const timestamp = v.pipe(
  v.string(),
  // ISO 8601 lets the seconds be left out.
  v.transform((text) => text.replace(/(?<=T\d\d:\d\d)(?=[Z+-])/, ':00')),
  v.isoTimestamp(TIME),
  v.check(isOnCalendar, 'a date that exists'),
  v.check((text) => !/[+-](?:1[6-9]|2\d)(?::?\d\d)?$/.test(text), 'a time with an offset below 16 hours'),
);

/**
 * True if the date at the start of the text exists. JavaScript would read 31 February as 3 March, and databases
 * have no year 0.
 */
export function isOnCalendar(text: string): boolean {
  const date = new Date(text.slice(0, 10));
  return date.getUTCDate() === Number(text.slice(8, 10)) && date.getUTCFullYear() > 0;
}

/** An instant, or an age in seconds. */
export const time = v.union([timestamp, whole(0, 2_000_000_000)], TIME);
