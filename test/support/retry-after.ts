/** The moment at which `RETRY_AFTER` holds. */
export const NOW = Date.UTC(2027, 0, 5, 12);

/** Every form in which services send `Retry-After`, with the seconds that it asks for. */
export const RETRY_AFTER: readonly (readonly [header: string | null, seconds: number])[] = [
  ['120', 120],
  [' 120 ', 120],
  ['1.5', 1.5],
  [String(NOW / 1000 + 300), 300],
  [`${NOW / 1000 + 299}.5`, 300],
  [String(NOW + 300_000), 300],
  ['Tue, 05 Jan 2027 13:00:00 GMT', 3_600],
  ['Tuesday, 05-Jan-27 13:00:00 GMT', 3_600],
  ['Tue Jan  5 13:00:00 2027', 3_600],
  ['Tue, 05 Jan 2027 14:00:00 +0100', 3_600],
  ['2027-01-05T13:00:00.000Z', 3_600],
  ['2027-01-05T08:00:00-05:00', 3_600],
  ['2027-01-05T13:00:00', 3_600],
  ['2027-01-05 13:00:00', 3_600],
  ['2027-01-06', 43_200],
  ['Sun, 06 Nov 1994 08:49:37 GMT', 1],
  ['1000000000', 1],
  ['1000000000000', 1],
  ['-5', 1],
  [null, 60],
  ['', 60],
  ['soon', 60],
  ['wait 5', 60],
  ['30, 30', 60],
  ['2027-13-45', 60],
  ['0x10', 60],
  ['Infinity', 60],
  ['1e999', 60],
];
