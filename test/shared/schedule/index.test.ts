import { describe, expect, test } from 'vitest';
import { cron, monthly, type Schedule } from '../../../shared/schedule/index.ts';

function times(schedule: Schedule, after: string, count: number): string[] {
  let time = new Date(after);
  return Array.from({ length: count }, () => {
    time = schedule.next(time) as Date;
    return time.toISOString().slice(0, 16);
  });
}

describe('cron', () => {
  test('runs a time that the clocks skip at the jump', () => {
    expect(times(cron('30 2 * * *', 'Europe/Berlin'), '2030-03-29T12:00Z', 3)).toEqual([
      '2030-03-30T01:30',
      '2030-03-31T01:00',
      '2030-04-01T00:30',
    ]);
  });

  test.each(['00:30', '00:59', '01:00', '01:10', '01:30'])(
    'runs a doubled time once, also if asked at %s',
    (at) => {
      expect(times(cron('30 2 * * *', 'Europe/Berlin'), `2030-10-27T${at}Z`, 1)).toEqual([
        '2030-10-28T01:30',
      ]);
    },
  );

  test('gives each caller a Date of its own, and a later one within the same second', () => {
    const nightly = cron('0 3 * * *', 'UTC');
    nightly.next(new Date('2030-01-01T02:59:59.000Z'))?.setTime(0);
    expect(times(nightly, '2030-01-01T02:59:59.999Z', 1)).toEqual(['2030-01-01T03:00']);
    expect(times(nightly, '2030-01-01T03:00:00.000Z', 1)).toEqual(['2030-01-02T03:00']);
  });

  test.each([
    ['0 11 */1 * 1-5', 'UTC', '2031-03-07T00:00Z', ['2031-03-07T11:00', '2031-03-10T11:00']],
    ['0 */1 * * *', 'Europe/Berlin', '2040-10-27T23:30Z', ['2040-10-28T00:00', '2040-10-28T01:00']],
  ])('reads the step of one in %s as a star', (pattern, zone, after, expected) => {
    expect(times(cron(pattern, zone), after, 2)).toEqual(expected);
  });

  test.each([
    ['0 9 ? * MON#2', '2031-03-10T09:00'],
    ['0 9 ? * TUE-SAT', '2031-03-04T09:00'],
    ['0 9 * * 2', '2031-03-04T09:00'],
    ['0 9 5 * ?', '2031-03-05T09:00'],
  ])('accepts %s, whose weekday is certain', (pattern, expected) => {
    expect(times(cron(pattern, 'UTC'), '2031-03-02T00:00Z', 1)).toEqual([expected]);
  });

  test.each([
    ['0 18 ? * 2-6', 'UTC', 'by name'],
    ['0 18 ? * MON,6L', 'UTC', 'by name'],
    ['0 18 ? * 2-6 *', 'UTC', 'by name'],
    ['0/15 * * * *', 'UTC', 'is invalid'],
    ['0 3 * * ? *', 'UTC', 'five fields'],
    ['@daily', 'UTC', 'five fields'],
    [undefined, 'UTC', 'five fields'],
    ['Jan 1 2099 03:00 UTC', 'UTC', 'five fields'],
    ['0 0 31 2 *', 'UTC', 'never matches'],
    ['61 3 * * *', 'UTC', 'is invalid'],
    ['0 3 * * *', undefined, 'needs a time zone'],
    ['0 3 * * *', 'Europe/Berlim', 'Europe/Berlim'],
  ])('refuses %s in %s', (pattern, zone, words) => {
    expect(() => cron(pattern as string, zone as string)).toThrow(words);
  });
});

describe('monthly', () => {
  test("keeps its day, or takes the month's last", () => {
    expect(times(monthly(new Date('2031-12-31T09:15Z'), 'UTC'), '2020-01-01', 4)).toEqual([
      '2032-01-31T09:15',
      '2032-02-29T09:15',
      '2032-03-31T09:15',
      '2032-04-30T09:15',
    ]);
  });

  test('takes UTC for a stored payload that has no zone', () => {
    const { since, zone } = JSON.parse('{"since":"2030-01-31T23:30Z"}');
    expect(times(monthly(new Date(since), zone), since, 1)).toEqual(['2030-02-28T23:30']);
  });

  test('finds its next time from any moment', () => {
    const renewal = monthly(new Date('2030-01-30T09:15Z'), 'UTC');
    expect(times(renewal, '2040-02-29T09:14Z', 2)).toEqual(['2040-02-29T09:15', '2040-03-30T09:15']);
  });

  test('keeps the day and the hour of its zone, also when the clocks change', () => {
    const nineInSydneyOnTheFirst = new Date('2031-02-28T22:00Z');
    expect(times(monthly(nineInSydneyOnTheFirst, 'Australia/Sydney'), '2031-02-28T22:00Z', 2)).toEqual([
      '2031-03-31T22:00',
      '2031-04-30T23:00',
    ]);
  });

  test.each([
    ['skip at the jump', '2030-01-31T01:30Z', '2030-03-01', ['2030-03-31T01:00', '2030-04-30T00:30']],
    ['double once', '2030-09-27T00:30Z', '2030-10-01', ['2030-10-27T00:30', '2030-11-27T01:30']],
  ])('runs a time that the clocks %s', (_, start, after, expected) => {
    expect(times(monthly(new Date(start), 'Europe/Berlin'), after, 2)).toEqual(expected);
  });

  test.each(['Sydney', '', null])('refuses the zone %j', (zone) => {
    expect(() => monthly(new Date(), zone as string)).toThrow('monthly needs a time zone');
  });

  test.each([new Date(Number.NaN), '2030-01-31', undefined])('refuses %s', (start) => {
    expect(() => monthly(start as Date)).toThrow('needs a valid Date');
  });
});
