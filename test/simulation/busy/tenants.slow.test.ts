import { describe, expect, test } from 'vitest';
import { Throttled } from '../../../shared/core/errors.ts';
import { State } from '../../../shared/message/message.ts';
import { play, type Setup } from './day.ts';
import { harmTo, longestGap, longestWait, slotSeconds, throws, UNHARMED } from './oracles.ts';

const SLOTS = 4;
const quiet = { tenant: 'quiet', ms: 100 };

describe('a quiet tenant starts within about one round', () => {
  test.each<[string, Partial<Setup> & { keyed?: true; delaySeconds?: number }]>([
    ['on a function', { on: 'function' }],
    ['on a host', {}],
    ['with keys', { keyed: true }],
    ['that was delayed', { delaySeconds: 1 }],
    ['in batches', { batched: true, policy: { batchSize: 5, parallelism: 1 } }],
  ])('beside an import %s', (_, { keyed, delaySeconds, ...setup }) =>
    play({ on: 'host', alone: true, ...setup }, async (day) => {
      const bulk = day.add(400, (n) => ({ tenant: 'import', ms: 500, key: keyed && `k${n}`, delaySeconds }));
      await day.pass(3);
      expect(longestWait(await day.stream(0.5, 20, quiet))).toBeLessThan(3 * 0.5);
      expect(longestGap(bulk)).toBeLessThan(3 * 0.5);
    }),
  );

  test.each([
    ['without keys', false],
    ['with keys', true],
  ])('beside 80 busy tenants %s', (_, keyed) =>
    play({ on: 'host' }, async (day) => {
      const key = (name: string) => (keyed ? name : undefined);
      const busy = day.add(800, (n) => ({
        tenant: `t${Math.floor(n / 10)}`,
        ms: 200,
        key: key(`k${n % 400}`),
      }));
      const roundSeconds = (81 * 0.2) / SLOTS;
      const jobs = [];
      for (let n = 0; n < 4; n++) {
        await day.pass(7);
        jobs.push(...day.add(1, { ...quiet, key: key('quiet') }));
      }
      await day.finish(jobs);
      expect(longestWait(jobs)).toBeLessThan(1.3 * roundSeconds);
      expect(busy.some(({ starts }) => starts.length === 0)).toBe(true);
    }),
  );

  test("a crash's suspects do not wait for the backlogs of tenants with and without keys", () =>
    play({ on: 'host' }, async (day) => {
      const ofTenant = (n: number) => ({ tenant: `t${n % 8}`, ms: 500, key: n % 2 ? `k${n}` : undefined });
      const suspects = day.add(8, (n) => ({ ...ofTenant(n), delaySeconds: 10 + 10 * n }));
      for (const { record } of suspects) record.state = State.Processing;
      day.add(1_200, (n) => ofTenant(n + 8));
      await day.pass(100);
      expect(longestWait(suspects)).toBeLessThan(15);
    }));
});

describe('slow tenants leave slots to a quick one', () => {
  const backlog = (tenants: number, work: object) => (n: number) => ({ tenant: `t${n % tenants}`, ...work });

  const neighbours = [
    [1, 'function'],
    [1, 'host'],
    [10, 'function'],
    [10, 'host'],
  ] as const;

  test.each(neighbours)('%i whose calls take 5 s, on a %s', (tenants, on) =>
    play({ on, alone: true }, async (day) => {
      const slow = day.add(200, backlog(tenants, { ms: 5_000 }));
      await day.pass(20);
      const quick = day.add(200, quiet);
      expect(await day.finish(quick)).toBeLessThan(2 * 5 + (200 * 0.1) / 0.7);
      expect(harmTo([...slow, ...quick])).toEqual(UNHARMED);
    }),
  );

  test.each(neighbours)('%i whose calls hang until their timeout, on a %s', (tenants, on) =>
    play({ on, alone: true, timeoutSeconds: 30 }, async (day) => {
      day.add(200, backlog(tenants, { ms: 1e9 }));
      await day.pass(100);
      const quick = day.add(200, quiet);
      expect(await day.finish(quick)).toBeLessThan(30 + (200 * 0.1) / 0.7);
      expect(harmTo(quick)).toEqual(UNHARMED);
    }),
  );

  test('with a cap of one, a tenant that hangs delays no other', () =>
    play({ on: 'host', timeoutSeconds: 30, policy: { maxPerTenant: 1 } }, async (day) => {
      day.add(50, backlog(1, { ms: 1e9 }));
      expect(longestWait(await day.stream(0.5, 100, quiet))).toBeLessThan(4.1);
    }));

  test('ten that give up after 5 s and hold their tenant delay no other', () =>
    play({ on: 'host' }, async (day) => {
      const atEnd = throws(new Throttled(600, { scope: 'tenant' }));
      const held = day.add(200, backlog(10, { ms: 5_000, atEnd }));
      await day.pass(20);
      expect(longestWait(await day.stream(0.5, 100, quiet))).toBeLessThan(2.1);
      expect(slotSeconds(held)).toBeLessThanOrEqual(2 * 10 * 5);
    }));

  test('slow tenants still get their turns beside a backlog of quick jobs', () =>
    play({ on: 'host' }, async (day) => {
      const slow = day.add(100, backlog(10, { ms: 5_000 }));
      day.add(1_500, { ...quiet, ms: 300 });
      await day.pass(100);
      for (const own of Map.groupBy(slow, ({ tenant }) => tenant).values())
        expect(longestGap(own)).toBeLessThan(2 * (5 + 4 * 5));
    }));
});

test.each(['function', 'host'] as const)('a lone slow tenant uses every slot of a %s', (on) =>
  play({ on, alone: true, timeoutSeconds: 300 }, async (day) => {
    const jobs = day.add(80, () => ({ tenant: 'slow', ms: day.clock.between(2_000, 4_000) }));
    const seconds = await day.finish(jobs);
    expect(slotSeconds(jobs) / (SLOTS * seconds)).toBeGreaterThan(0.9);
    expect(harmTo(jobs)).toEqual(UNHARMED);
  }),
);
