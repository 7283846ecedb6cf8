import { scheduleType } from '../../shared/message/schedule.ts';
import type { Traffic } from '../../shared/operations/port/traffic.ts';
import { entry } from '../../shared/operations/traffic/entries.ts';

const ID = '01890000-0000-7000-8000-00000000abcd';

/** One call of each statement behind `traffic`, by its method and variant. `name` is used wherever a user's text goes. */
export function trafficCalls(name: string): [string, (traffic: Traffic) => Promise<unknown>][] {
  const query = { since: 0, until: 60_000, step: 60, rows: 9 };
  const calls: ReturnType<typeof trafficCalls> = [
    ['access', (traffic) => traffic.access()],
    ['migratedAt', (traffic) => traffic.migratedAt()],
    ['bookmark', (traffic) => traffic.bookmark()],
    ['owners', (traffic) => traffic.owners()],
    ['add', (traffic) => traffic.add(null, name, [entry({ kind: 'inbox', at_ms: 0, name })])],
    ['entries', (traffic) => traffic.entries({ ...query, kind: 'inbox', consumer: name, name })],
    ['forget', (traffic) => traffic.forget(60, 1, 9)],
  ];
  for (const box of ['outbox', 'inbox'] as const) {
    const lane = box === 'outbox' ? { box, destination: name } : { box, consumer: name, messageType: name };
    calls.push(
      [`pageEnd, ${box}`, (traffic) => traffic.pageEnd(box, query, 9)],
      [`ended, ${box}`, (traffic) => traffic.ended(box, query, 9)],
      [`upcoming, ${box}`, (traffic) => traffic.upcoming(lane, query)],
      [`times, ${box}`, (traffic) => traffic.times(box, [ID])],
    );
  }
  const schedules = { box: 'inbox', consumer: name, messageType: scheduleType(name) } as const;
  return [...calls, ['upcoming, schedules', (traffic) => traffic.upcoming(schedules, query)]];
}
