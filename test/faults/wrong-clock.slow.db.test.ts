import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { MaintainReport } from '../../shared/operations/maintain.ts';
import { createRelayWorld, type RelayWorld } from '../support/engine/relay-world.ts';
import { daysAgo, not, secondsFromNow } from '../support/engine/values.ts';
import { inboxRow } from '../support/inbox-rows.ts';
import { until } from '../support/until.ts';
import type { Fate } from './children/points.ts';
import { type Functions, functionsOf } from './functions.ts';

const HOUR_MS = 3_600_000;
const clocks = { ahead: HOUR_MS, behind: -HOUR_MS } as const;
type Clock = keyof typeof clocks;

let world: RelayWorld;
let functions: Functions;
beforeEach(async () => {
  world = await createRelayWorld();
  functions = functionsOf(world);
});
afterEach(async () => {
  await functions.stop();
  await world.stop();
});

/** Adds a function whose process has a clock that is off. */
async function add(
  entry: string,
  clock: Clock,
  more: Readonly<Record<string, string>> = {},
): Promise<string> {
  const name = `${entry} ${clock}`;
  const env = {
    NODE_OPTIONS: `--import ${new URL('children/clock.ts', import.meta.url).href}`,
    CLOCK_OFF_MS: String(clocks[clock]),
    INBOX_TABLE: world.db.tables.inbox,
    ...more,
  };
  await functions.add(name, { entry, env, timeoutMs: 60_000 });
  return name;
}

/** Both are ready before either runs, or the first could finish the work alone. */
function addBoth(entry: string, more: Readonly<Record<string, string>>): Promise<string[]> {
  return Promise.all([add(entry, 'ahead', more), add(entry, 'behind', more)]);
}

const relaying = (url: string) => ({
  RELAYBOX_DESTINATIONS: JSON.stringify({ orders: { type: 'sqs', url } }),
  RELAYBOX_LEASE_SECONDS: '60',
});
const handling = { RELAYBOX_MESSAGE_LEASE_SECONDS: '1', RELAYBOX_LEASE_MARGIN_SECONDS: '1' };

/** Asserts that the times are within a minute of the database's, so no function's clock was used. */
function expectNear(seconds: readonly (number | null)[]): void {
  expect(seconds.length).toBeGreaterThan(0);
  for (const left of seconds) expect(Math.abs(Number(left))).toBeLessThan(90);
}

const ingest = (fates: readonly Fate[]) =>
  world.db.inbox.ingest(fates.map((fate) => inboxRow({ payload: JSON.stringify(fate) })));

describe('functions whose clocks are an hour ahead and an hour behind, at once', () => {
  it('publish nothing early, late or twice', async () => {
    const { db } = world;
    const queue = await world.queue('orders');
    // The first send waits until the test has seen a lease.
    const seen = Promise.withResolvers<readonly (number | null)[]>();
    const readLeases = async () => {
      seen.resolve(await db.secondsLeft('leases', 'locked_until_utc', { lock_token: not(null) }));
      return 'go on' as const;
    };
    world.gate.inject({ fault: { kind: 'hold', when: 'before', until: readLeases }, times: 1 });
    // Each send is slow, so a relay that judged leases by its own clock would take the message over.
    world.gate.inject({ fault: { kind: 'delay', ms: 400 } });
    const relays = await addBoth('relays', relaying(queue.url));
    const message = (n: number) => ({ destination: 'orders', messageType: 'order.placed', payload: { n } });
    await db.add(
      Array.from({ length: 60 }, (_, n) => ({ ...message(n), ...(n % 6 === 0 && { delaySeconds: 3 }) })),
    );
    for (const name of relays) functions.sweep(name);
    expectNear(await seen.promise);
    await until(
      () => world.states(),
      (states) => states[2] === 60,
      60_000,
    );
    const rows = await db.rows('outbox', { next_attempt_at_utc: not(null) });
    expect(rows).toHaveLength(10);
    const instant = (value: unknown) => Date.parse(String(value));
    for (const row of rows)
      expect(instant(row.processed_at_utc)).toBeGreaterThanOrEqual(instant(row.next_attempt_at_utc));
    const bodies = await world.sqs.bodies(queue);
    expect(bodies).toHaveLength(60);
    expect(new Set(bodies).size).toBe(60);
  });

  it('handle nothing early, late or twice, and what they add with a delay comes due after it', async () => {
    const { db } = world;
    const fates = Array.from({ length: 12 }, (_, n): Fate => {
      return n % 3 === 0 ? { n, at: 'throws' } : { n, takesMs: 300 };
    });
    await ingest(fates);
    for (const name of await addBoth('keeps-time', handling)) functions.sweep(name);
    await until(
      () => db.count('inbox', { state: 2 }),
      (handled) => handled === 12,
      60_000,
    );
    const expected = fates.map(({ n, at }) => `${n}, in time, attempt ${at ? 2 : 1}`);
    expect((await db.effects.all()).sort()).toEqual(expected.sort());
    expect(await db.count('outbox')).toBe(12);
    expectNear(await db.secondsLeft('outbox', 'next_attempt_at_utc'));
  });
});

describe.each([
  { clock: 'ahead', other: 'behind' },
  { clock: 'behind', other: 'ahead' },
] as const)('a function that is killed, whose clock is an hour $clock', ({ clock, other }) => {
  it("leaves leases that expire by the database's clock, even for functions that are off the other way", async () => {
    const { db } = world;
    const queue = await world.queue('orders');
    await db.add([{ destination: 'orders', messageType: 'order.placed', payload: 1 }]);
    await ingest([{ n: 1, at: 'written' }]);
    const relay = await add('relays', clock, relaying(queue.url));
    const handler = await add('keeps-time', clock, handling);
    const kill = async () => {
      functions.host.kill(relay, `${relay.slice(0, 12)}.1`);
      return 'break off' as const;
    };
    world.gate.inject({ fault: { kind: 'hold', when: 'before', until: kill }, times: 1 });
    for (const name of [relay, handler]) {
      await expect(functions.host.invoke(name, {})).rejects.toThrow('SIGKILL');
    }
    expectNear(await db.secondsLeft('leases', 'locked_until_utc', { lock_token: not(null) }));
    expectNear(await db.secondsLeft('inbox', 'locked_until_utc', { state: 1 }));
    // Saves waiting for the dead processes' leases.
    await db.update('leases', { locked_until_utc: secondsFromNow(1) }, { lock_token: not(null) });
    await db.update('inbox', { locked_until_utc: secondsFromNow(1) }, { state: 1 });
    functions.sweep(await add('relays', other, relaying(queue.url)));
    functions.sweep(await add('keeps-time', other, handling));
    await until(
      () => db.count('inbox', { state: 2 }),
      (handled) => handled === 1,
      60_000,
    );
    await until(
      () => db.count('outbox', { destination: 'orders', state: 2 }),
      (sent) => sent === 1,
      60_000,
    );
    expect(await db.effects.all()).toEqual(['1, in time, attempt 2']);
    expect(await world.sqs.bodies(queue)).toEqual(['1']);
  });

  it("maintenance applies retention by the database's clock", async () => {
    const { db } = world;
    const halfAnHour = 1 / 48;
    await db.insert('outbox', { state: 2, processed_at_utc: daysAgo(7 + halfAnHour) });
    await db.insert('outbox', { state: 2, processed_at_utc: daysAgo(7 - halfAnHour), message_type: 'stays' });
    const maintain = await add('maintains', clock);
    const report = (await functions.host.invoke(maintain, {})) as MaintainReport;
    expect(report).toMatchObject({ removed: { outbox: 1 }, failed: {} });
    expect(await db.rows('outbox', {}, { columns: ['message_type'] })).toEqual([{ message_type: 'stays' }]);
  });
});
