/** Schedules between today's code and the last release's: beside a deployment, and after its rollback. */
import pg from 'pg';
import { afterEach, beforeEach, describe, expect, inject, onTestFinished, test, vi } from 'vitest';
import { seeded } from '../../local/demo/random.ts';
import { cron } from '../../shared/schedule/index.ts';
import { entryOf, installed, workingTree } from '../releases/support/installation.ts';

const HOUR_MS = 3_600_000;
const START = Date.parse('2035-01-01T00:30Z');
const today = await workingTree();

beforeEach(() => void vi.useFakeTimers({ toFake: ['Date'], now: START }));
afterEach(() => vi.useRealTimers());

describe.each(inject('builds').slice(-1))('$version', async (release) => {
  const old = await installed(release);
  const { testRelaybox } = await entryOf(release, './testing');

  /** A service on the old schema, whose hourly schedules run in either release. */
  async function service() {
    const box = await testRelaybox({
      url: inject('postgresUrl'),
      migrations: 'CREATE TABLE runs (n serial, key text, hour int, plan int)',
    });
    onTestFinished(async () => {
      await Promise.all([old.lambda.closeConnections(), today.lambda.closeConnections()]);
      await box.close();
    });
    let whileHeld = null;
    async function validate(value) {
      const work = whileHeld;
      whileHeld = undefined;
      await work?.();
      return { value };
    }
    const schema = { '~standard': { version: 1, vendor: 'own', validate } };
    const request = (by, work) => by.lambda.withTransaction(work, { context: box.context() });
    return {
      box,
      async migrate() {
        const pool = new pg.Pool({ connectionString: box.url });
        await today.postgres.migrate(pool, today.postgres.postgresNames()).finally(() => pool.end());
      },
      save: (by, jobKey, payload) =>
        request(by, ({ inbox }) => inbox.add({ messageType: 'fee', jobKey, payload, repeat: true })),
      cancel: (by, jobKey) => request(by, ({ inbox }) => inbox.cancel({ messageType: 'fee', jobKey })),
      /** `meanwhile` happens when the worker has claimed its first schedule or run. */
      async work(by, { meanwhile = undefined, zone = 'UTC' } = {}) {
        whileHeld = meanwhile;
        const schedule = ({ over }) => (over ? { next() {} } : cron('0 * * * *', zone));
        const handler = by.lambda.inboxHandler(
          { messageType: 'fee', schema, schedule },
          ({ jobKey, scheduledAt, payload }, { tx }) =>
            tx
              .query('INSERT INTO runs (key, hour, plan) VALUES ($1, $2, $3)', [
                jobKey,
                Math.ceil((+scheduledAt - START) / HOUR_MS),
                payload.plan,
              ])
              .then(() => {}),
        );
        await box.runUntilIdle({ handlers: [handler] });
        whileHeld = undefined;
      },
      /** Each as `hour:plan`. The first hour is 1. */
      runsOf: async (key) =>
        (await box.query('SELECT * FROM runs WHERE key = $1 ORDER BY n', [key])).map(
          ({ hour, plan }) => `${hour}:${plan}`,
        ),
    };
  }

  test("a schedule that today's worker has found broken makes up its run after a rollback", async () => {
    const it = await service();
    await it.migrate();
    await it.save(today, 'a', { plan: 1 });
    await it.work(today);
    await it.box.advance('31m');
    await it.work(today, { zone: 'Mars' });
    await it.box.advance('5m');
    await it.work(old);
    expect(await it.runsOf('a')).toEqual(['1:1']);
  });

  test.each([
    ['its own', old],
    ["today's", today],
  ])(
    'its worker loses no save by %s producer, although the claimed schedule runs out',
    async (_, producer) => {
      const it = await service();
      await it.migrate();
      await it.save(producer, 'a', { over: true });
      await it.work(old, { meanwhile: () => it.save(producer, 'a', { plan: 2 }) });
      await it.box.advance('1h');
      await it.work(old);
      expect(await it.runsOf('a')).toEqual(['1:2']);
    },
  );

  test.each([1, 2, 3])(
    'both releases save, cancel and work in any mix, and each hour runs once (seed %i)',
    async (seed) => {
      const it = await service();
      await it.migrate();
      const random = seeded(seed);
      const either = () => (random() < 0.5 ? old : today);
      const keys = ['a', 'b', 'c'];
      /** The last plan that was saved for each key with a schedule. */
      const plans = new Map();
      let plan = 0;
      async function save() {
        const key = keys[Math.floor(random() * keys.length)];
        expect(await it.save(either(), key, { plan: ++plan })).toMatchObject({ added: true });
        plans.set(key, plan);
      }

      for (let hour = 1; hour <= 25; hour++) {
        await save();
        const key = keys[Math.floor(random() * keys.length)];
        if (random() < 0.2)
          expect(await it.cancel(either(), key)).toBe(plans.delete(key) ? 'cancelled' : 'unknown');
        if (random() < 0.7) await it.work(either(), { meanwhile: () => save().then(save) });
        const owed = new Map(plans);
        const before = await Promise.all(keys.map(it.runsOf));

        await it.box.advance('1h');
        await it.work(either(), { meanwhile: () => save().then(save) });

        for (const [at, each] of keys.entries()) {
          // A save beside the worker may come before the run is made, or after it.
          const right = owed.has(each)
            ? [owed.get(each), plan - 1, plans.get(each)].map((one) => [`${hour}:${one}`])
            : [[]];
          expect(right, `key ${each}`).toContainEqual((await it.runsOf(each)).slice(before[at].length));
        }
      }
      expect(await it.box.failed()).toEqual([]);
    },
  );
});
