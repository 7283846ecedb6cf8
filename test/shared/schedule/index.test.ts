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
    expect(times(monthly(new Date('2031-12-31T09:15Z')), '2020-01-01', 4)).toEqual([
      '2032-01-31T09:15',
      '2032-02-29T09:15',
      '2032-03-31T09:15',
      '2032-04-30T09:15',
    ]);
  });

  test('finds its next time from any moment', () => {
    const renewal = monthly(new Date('2030-01-30T09:15Z'));
    expect(times(renewal, '2040-02-29T09:14Z', 2)).toEqual(['2040-02-29T09:15', '2040-03-30T09:15']);
  });

  test.each([new Date(Number.NaN), '2030-01-31', undefined])('refuses %s', (start) => {
    expect(() => monthly(start as Date)).toThrow('needs a valid Date');
  });
});
