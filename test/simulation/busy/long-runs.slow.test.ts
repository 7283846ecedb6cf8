/** What the end of a run would do, a run without an end must do on its way. */
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { DatabaseUnavailable, Throttled } from '../../../shared/core/errors.ts';
import { within } from '../../../shared/core/time-limit.ts';
import { type Day, play } from './day.ts';
import { doneOf, slotSeconds } from './oracles.ts';

const longJobs = { on: 'host', timeoutSeconds: 3_600 } as const;
const stateOf = (day: Day) => day.host?.health().workers[0].state;
const refuse = () => Promise.reject(new DatabaseUnavailable('too many connections'));
const never = () => new Promise(() => {});

function watchOutput() {
  const lines = [];
  const write = vi
    .spyOn(process.stdout, 'write')
    .mockImplementation((line) => lines.push(JSON.parse(line)) > 0);
  onTestFinished(() => write.mockRestore());
  return lines;
}

test('a busy host keeps its slots full for hours', () =>
  play({ on: 'host' }, async (day) => {
    const jobs = day.add(1_200, () => ({ ms: day.clock.between(5_000, 50_000) }));
    await day.pass(7_200);
    expect(slotSeconds(jobs) / (4 * 7_200)).toBeGreaterThan(0.995);
  }));

describe.each(['host', 'wrapped host', 'function'] as const)('within a minute, a long run on a %s', (on) => {
  const setup = { on, alone: true, timeoutSeconds: 900 };

  test('reopens the slots that got no connection', () => {
    let refusals = 2;
    const store = ({ begin }) => ({ begin: (limits) => (refusals-- > 0 ? refuse() : begin(limits)) });
    return play({ ...setup, store }, async (day) => {
      const jobs = day.add(400, { ms: 1_000 });
      await day.pass(60);
      const before = doneOf(jobs);
      await day.pass(20);
      expect(doneOf(jobs) - before).toBeGreaterThan(70);
    });
  });

  test('writes its metrics, although long jobs fill every slot', () =>
    play(setup, async (day) => {
      const lines = watchOutput();
      day.add(7, (n) => ({ ms: n < 3 ? 10 : 400_000 }));
      for (const Handled of [3, 0]) {
        await day.pass(60);
        expect(lines.splice(0)).toContainEqual(expect.objectContaining({ lane: 'job', Handled, Failed: 0 }));
      }
    }));
});

test('a host that renews its leases reopens no slot that would take the last connection', () => {
  // The first two jobs get no connection. At the checkpoint, only two of three further ones open.
  const refused = [1, 2, 7];
  let tries = 0;
  const store = ({ begin }) => ({
    begin: (limits) => (refused.includes(++tries) ? refuse() : begin(limits)),
  });
  return play({ ...longJobs, store }, async (day) => {
    const jobs = day.add(4, { ms: 400_000 });
    await day.pass(50);
    expect(jobs.flatMap(({ starts }) => starts)).toHaveLength(3);
  });
});

test('the request id of a busy host changes at least once a minute', () =>
  play({ on: 'host' }, async (day) => {
    const lines = watchOutput();
    await day.finish(day.add(40, { ms: 30_000, atEnd: (_, { logger }) => logger.info('Done') }));
    expect(new Set(lines.flatMap((line) => line.function_request_id ?? [])).size).toBeGreaterThanOrEqual(5);
  }));

test("a host's health follows an outage and its end while one long job runs", () =>
  play(longJobs, async (day) => {
    day.add(1, { ms: 900_000 });
    await day.pass(60);
    expect(stateOf(day)).toBe('ok');
    day.world.startFault('database', 'down', 60);
    await day.pass(59);
    expect(stateOf(day)).toBe('failing');
    await day.pass(60);
    expect(stateOf(day)).toBe('ok');
  }));

test('a busy host is stuck only once a claim stays open long past its time', () => {
  let hang: PromiseWithResolvers<never> | undefined;
  const store = ({ markFailed }) => ({ markFailed: (...given) => hang?.promise ?? markFailed(...given) });
  return play({ on: 'host', store }, async (day) => {
    day.add(100, { ms: 50_000 });
    day.add(1, { ms: 1e9 });
    for (let minute = 0; minute < 20; minute++) {
      await day.pass(60);
      expect(stateOf(day)).toBe('ok');
    }
    hang = Promise.withResolvers();
    await day.pass(360);
    expect(stateOf(day)).toBe('stuck');
    hang.reject(new Error('The scene is over'));
  });
});

test('a statement without a limit of its own waits no longer than the timeout', () =>
  play({ on: 'host', store: () => ({ claim: () => within(Infinity, never) }) }, async (day) => {
    await day.pass(60);
    expect(stateOf(day)).toBe('failing');
  }));

test('a hold that an operator has ended is over within one timeout, although the run goes on', () =>
  play({ on: 'host', types: ['job', 'other'] }, async (day) => {
    const atEnd = ({ starts }) => {
      if (starts.length === 1) throw new Throttled(86_400);
    };
    const held = day.add(1, { ms: 10, atEnd });
    day.add(300, { type: 'other', ms: 5_000 });
    await day.pass(20);
    expect(held[0].starts).toHaveLength(1);
    day.world.inbox.holds.clear();
    expect(await day.finish(held)).toBeLessThan(60);
  }));
