/** The times of cron patterns, worked out from `Intl` alone, so that they owe nothing to the library behind `cron`. */

/** Every time of these schedules, and every change of these clocks, falls on a quarter of an hour. */
export const QUARTER_MS = 900_000;
export const DAY_MS = 86_400_000;

/** The payload of a schedule. Its pattern has numbers, lists and `*` for the minute and the hour, and runs every day. */
export interface Rule {
  readonly pattern: string;
  readonly zone: string;
}

/** A change of the clocks, with a time of day that it skips or doubles. */
export interface ClockChange {
  readonly zone: string;
  readonly at: string;
  readonly affected: string;
}

export const clockChanges: readonly ClockChange[] = [
  { zone: 'Europe/Berlin', at: '2025-03-30T01:00Z', affected: '30 2' },
  { zone: 'America/New_York', at: '2024-11-03T06:00Z', affected: '30 1' },
  // These clocks move by half an hour.
  { zone: 'Australia/Lord_Howe', at: '2024-10-05T15:30Z', affected: '15 2' },
  // These move at midnight.
  { zone: 'America/Santiago', at: '2025-04-06T03:00Z', affected: '30 23' },
  { zone: 'America/Santiago', at: '2024-09-08T04:00Z', affected: '0 0' },
  { zone: 'Australia/Lord_Howe', at: '2025-04-05T15:00Z', affected: '45 1' },
  { zone: 'America/New_York', at: '2025-03-09T07:00Z', affected: '15 2' },
  { zone: 'Europe/Berlin', at: '2024-10-27T01:00Z', affected: '30 2' },
  { zone: 'Pacific/Chatham', at: '2024-09-28T14:00Z', affected: '0 3' },
  // These move by two hours.
  { zone: 'Antarctica/Troll', at: '2024-10-27T01:00Z', affected: '15 1' },
];

/** The daily rule comes first. */
export function rulesAround({ zone, affected }: ClockChange): Rule[] {
  const times = [affected, '30 *', '0,15,30,45 *'];
  return times.map((time) => ({ pattern: `${time} * * *`, zone }));
}

const formats = new Map<string, Intl.DateTimeFormat>();

/** What the zone's clocks show, as if that were a time in UTC. */
export function wallClock(zone: string, time: number): number {
  const format =
    formats.get(zone) ??
    new Intl.DateTimeFormat('sv-SE', { timeZone: zone, dateStyle: 'short', timeStyle: 'short' });
  formats.set(zone, format);
  return Date.parse(`${format.format(time).replace(' ', 'T')}Z`);
}

function matches(pattern: string, wall: number): boolean {
  const date = new Date(wall);
  const [minutes, hours] = pattern.split(' ');
  const has = (field: string, value: number) => field === '*' || field.split(',').includes(String(value));
  return has(minutes, date.getUTCMinutes()) && has(hours, date.getUTCHours());
}

/**
 * The times in `(after, until]`. A time of day comes when the clocks first reach or pass it. So if they jump from 02:00 to
 * 03:00, then 02:30 comes at the jump. If they go back from 03:00 to 02:00, it does not come again. A pattern for
 * every hour goes by what the clocks show, so it keeps its intervals.
 */
export function timesOf({ pattern, zone }: Rule, after: number, until: number): number[] {
  const times: number[] = [];
  const isHourly = pattern.split(' ')[1] === '*';
  // Further back than any clock is set back.
  const start = (Math.floor(after / QUARTER_MS) - 12) * QUARTER_MS;
  let reached = wallClock(zone, start);
  for (let time = start + QUARTER_MS; time <= until; time += QUARTER_MS) {
    const wall = wallClock(zone, time);
    if (isHourly) reached = wall - QUARTER_MS;
    let comes = false;
    while (reached < wall) {
      reached += QUARTER_MS;
      comes ||= matches(pattern, reached);
    }
    if (comes && time > after) times.push(time);
  }
  return times;
}

export function nextTimeOf(rule: Rule, after: number): number {
  return timesOf(rule, after, after + DAY_MS + 12 * QUARTER_MS)[0];
}
