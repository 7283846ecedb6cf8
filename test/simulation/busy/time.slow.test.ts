import { describe, expect, test } from 'vitest';
import { NotYet, Rejected } from '../../../shared/core/errors.ts';
import { play, type Setup } from './day.ts';
import { doneOf, harmTo, longestGap, longestWait, throws, UNHARMED } from './oracles.ts';

const charges = { onLeaseLost: 'fail' } as const;
const HANGS = 1e9;

describe('no healthy job is cut off', () => {
  describe.each<[string, Setup]>([
    ['in a function', { on: 'function', seed: 2 }],
    ["with onLeaseLost: 'fail'", { on: 'function', policy: charges, seed: 3 }],
    ['in batches', { on: 'function', batched: true, policy: { batchSize: 2 }, seed: 4 }],
    ['on a host', { on: 'host', timeoutSeconds: 30, seed: 5 }],
    ['in a wrapper on a host', { on: 'wrapped host', timeoutSeconds: 30, seed: 6 }],
  ])('%s', (_, setup) => {
    test('through a backlog and the steady traffic after it', () =>
      play(setup, async (day) => {
        const work = () => ({ ms: day.uneven(2_000, 12_000) });
        const jobs = day.add(800, work);
        await day.finish(jobs);
        jobs.push(...(await day.stream(1, 400, work)));
        await day.finish(jobs);
        expect(harmTo(jobs)).toEqual(UNHARMED);
      }));
  });

  test('by the signal that comes just before the time limit', () =>
    play({ on: 'function' }, async (day) => {
      const jobs = day.add(100, { ms: 5_650 });
      await day.finish(jobs);
      expect(harmTo(jobs)).toEqual(UNHARMED);
    }));

  test('if the first slow charge comes at the end of a run', () =>
    play({ on: 'function', alone: true, policy: charges }, async (day) => {
      const jobs = day.add(300, (n) => ({ ms: n === 245 ? 7_000 : 400 }));
      await day.finish(jobs);
      expect(harmTo(jobs)).toEqual(UNHARMED);
    }));

  test.each([60, 110, 600])(
    'on a host, if it needs nearly all of %i s after a wait for its slot',
    (timeoutSeconds) =>
      play({ on: 'host', timeoutSeconds }, async (day) => {
        const nearlyAll = timeoutSeconds * 930;
        const jobs = day.add(400, (n) => ({ ms: n % 100 < 85 ? 100 : n % 100 < 89 ? 19_000 : nearlyAll }));
        await day.finish(jobs);
        expect(harmTo(jobs)).toEqual(UNHARMED);
      }),
  );
});

describe('a job that hangs', () => {
  test.each(['function', 'host'] as const)('ends as Failed in the midst of a backlog, on a %s', (on) =>
    play({ on, alone: true, policy: { parallelism: 1, maxRetries: 2 } }, async (day) => {
      const hanging = day.add(1, { ms: HANGS });
      day.add(200, { ms: 6_000 });
      expect(await day.finish(hanging)).toBeLessThan(300);
    }),
  );

  test('does not keep the others of its type from starting beside it', () =>
    play({ on: 'wrapped host', timeoutSeconds: 300 }, async (day) => {
      day.add(1, { ms: HANGS });
      expect(longestWait(await day.stream(0.5, 900, { ms: 100 }))).toBeLessThan(10);
    }));
});

describe('the reserve costs nothing', () => {
  test.each<[string, Setup]>([
    ['with only a schedule', { on: 'schedule' }],
    ['for charges with only a schedule', { on: 'schedule', policy: charges }],
    ['while wakes are lost', { on: 'lost wakes' }],
  ])('%s, where each sweep must carry 18 s of even jobs', (_, setup) =>
    play(setup, async (day) => {
      const jobs = day.add(420, { ms: 500 });
      await day.pass(170);
      expect(doneOf(jobs)).toBe(420);
    }),
  );

  test('with only a schedule, even if the jobs are uneven', () =>
    play({ on: 'schedule' }, async (day) => {
      day.add(500, (n) => ({ ms: n % 20 === 0 ? 3_000 : 500 }));
      await day.pass(110);
      expect(Math.min(...day.runs)).toBeGreaterThan(25_000);
    }));

  test.each([3, 10, 30])('for even jobs under a timeout of %i s', (timeoutSeconds) =>
    play({ on: 'function', alone: true, timeoutSeconds }, async (day) => {
      day.add(700, { ms: 400 });
      await day.pass(60);
      const marginsMs = 1_500 + Math.min(1_000, timeoutSeconds * 150);
      expect(Math.min(...day.runs)).toBeGreaterThan(timeoutSeconds * 1000 - marginsMs);
    }),
  );

  test('in calls, when a batch looks for its bad message', () =>
    play({ on: 'function', alone: true, batched: true }, async (day) => {
      await day.finish(day.add(1, { ms: 1 }));
      await day.finish(day.add(1, { ms: 4_000 }));
      await day.finish(
        day.add(50, (n) => ({ ms: 2_000, atEnd: n === 7 ? throws(new Rejected('bad')) : undefined })),
      );
      expect(day.calls).toBeLessThanOrEqual(2 + 13);
    }));

  test.each(['function', 'wrapped host'] as const)('for a quick type beside long reports, on a %s', (on) =>
    play({ on, alone: true, timeoutSeconds: 900, types: ['job', 'quick'] }, async (day) => {
      const reports = [
        [0, 100],
        [1, 1],
        [2, 1],
        [100, 700],
        [600, 1],
      ];
      for (const [delaySeconds, seconds] of reports) day.add(1, { delaySeconds, ms: seconds * 1000 });
      expect(longestWait(await day.stream(0.5, 850, { type: 'quick', ms: 100 }))).toBeLessThan(10);
    }),
  );
});

describe('a wrapped handler on a host that polls once a minute', () => {
  const setup = { on: 'wrapped host', pollSeconds: 60 } as const;

  test.each([
    ['jobs', undefined],
    ['polls', throws(new NotYet(5, { maxTimes: 1_000 }))],
  ])('is called again at once while %s are left, and never for longer than the timeout', (_, atEnd) =>
    play(setup, async (day) => {
      const jobs = day.add(500, (n) => ({ ms: n % 10 === 0 ? 9_000 : 2_000, atEnd }));
      await day.pass(240);
      expect(longestGap(jobs)).toBeLessThan(10);
      expect(day.runs.length).toBeGreaterThanOrEqual(4);
      expect(Math.max(...day.runs)).toBeLessThan(60_000);
    }),
  );

  test("finds a job that arrived during a run's last one, when no time was left to look", () =>
    play(setup, async (day) => {
      day.add(1, { ms: 31_000 });
      await day.pass(30.9);
      expect(await day.finish(day.add(1, { ms: 10 }))).toBeLessThan(3);
    }));
});
