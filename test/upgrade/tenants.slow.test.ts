/** 0.20.0 knows no tenants. Its functions run beside today's during a deployment, and alone after its rollback. */
import assert from 'node:assert/strict';
import { expect, inject, onTestFinished, test } from 'vitest';
import { postgresAdmin } from '../../shared/engines/postgres/admin.ts';
import { maintainFor } from '../../shared/lambda/functions/maintain.ts';
import { type Installation, installed, workingTree } from '../releases/support/installation.ts';
import { until } from '../support/until.ts';
import { openShop, type Shop } from './shop.ts';
import { repeat } from './traffic.ts';

const release = inject('builds').at(-1);
assert(release?.version === '0.20.0', 'The last release has tenants, so delete this file');
const [old, today] = [await installed(release), await workingTree()];

const EFFECTS = 'CREATE TABLE effects (place serial, line text, n integer, tenant text, is_old boolean)';
const TENANTS = ['ann', 'bob', 'held', undefined];
const daily = { next: (after: Date) => new Date(after.getTime() + 86_400_000) };

/** `line` names the messages that belong together, and `n` numbers them. */
type Payload = { readonly line: string; readonly n: number; readonly throttles?: true };

const rowsOf = async ({ pool }: Shop, sql: string) =>
  (await pool.query({ text: sql, rowMode: 'array' })).rows;
const untilRow = (shop: Shop, sql: string) =>
  until(
    () => rowsOf(shop, sql),
    ({ length }) => length > 0,
  );

/** A handler that writes to `effects`. Today's has a cap of one, and fails a message that starts beyond it. */
function handlerOf(shop: Shop, version: Installation, messageType: string, options: object = {}) {
  const isOld = version === old;
  const running = new Set<string>();
  const handler = version.lambda.inboxHandler<Payload>(
    { messageType, settings: shop.settingsOf('handler'), ...(!isOld && { maxPerTenant: 1 }), ...options },
    async ({ payload: { line, n, throttles }, tenant }, { tx }) => {
      if (throttles && !isOld) throw new version.lambda.Throttled('1h', { scope: 'tenant' });
      assert(!running.has(tenant), 'The cap was passed');
      if (tenant) running.add(tenant);
      const sql = 'INSERT INTO effects (line, n, tenant, is_old) VALUES ($1, $2, $3, $4)';
      await tx.query(sql, [line, n, tenant ?? null, isOld]).finally(() => running.delete(tenant));
    },
  );
  return () => handler({});
}

/** Lets today's worker hold the tenant `held` for an hour. The throttled job waits for an old worker. */
async function hold(shop: Shop): Promise<void> {
  const payload = { line: 'throttled', n: 0, throttles: true };
  await shop.add(today, 'inbox', [{ messageType: 'job', tenant: 'held', payload }]);
  await handlerOf(shop, today, 'job')();
  await untilRow(shop, "SELECT FROM relaybox_tenants WHERE tenant = 'held' AND held_until_utc > now()");
}

const endHold = ({ pool }: Shop) => pool.query('UPDATE relaybox_tenants SET held_until_utc = now()');
const maintain = (shop: Shop) => maintainFor(postgresAdmin)({ settings: shop.settingsOf('maintain') })({});

/** Starts a version's relay, ingest and handlers. The result stops them, and rejects if an invocation has failed. */
function start(shop: Shop, version: Installation): () => Promise<unknown> {
  const { brokers, settingsOf } = shop;
  const relay = version.lambda.createRelay({ settings: settingsOf('relay') });
  const ingest = version.lambda.createIngest({ settings: settingsOf('ingest') });
  async function deliver(): Promise<void> {
    const Records = await brokers.receive(brokers.queues.fifo);
    if (Records.length === 0) return;
    expect(await ingest({ Records })).toEqual({ batchItemFailures: [] });
    await brokers.remove(brokers.queues.fifo, Records);
  }
  const handlers = [
    handlerOf(shop, version, 'job'),
    handlerOf(shop, version, 'digest', { schedule: () => daily }),
  ];
  const stops = [() => relay({}), deliver, ...handlers].map(repeat);
  const stop = () => Promise.all(stops.map((each) => each()));
  onTestFinished(async () => void (await stop()));
  return stop;
}

/** Numbered jobs of every kind. Each key has messages of every tenant, so its tenant changes with its head. */
class Jobs {
  /** The numbers that each line has got. */
  readonly #sent = new Map<string, number[]>();
  readonly #shop: Shop;
  #next = 0;

  constructor(shop: Shop) {
    this.#shop = shop;
  }

  /** The producers take turns. Only today's names tenants. */
  async produce(...versions: Installation[]): Promise<void> {
    for (const version of versions) {
      for (const tenant of TENANTS) {
        const n = this.#next++;
        const message = (line: string, fields: object = {}) => {
          this.#sent.getOrInsert(line, []).push(n);
          return {
            messageType: 'job',
            payload: { line, n },
            ...(version === today && { tenant }),
            ...fields,
          };
        };
        await this.#shop.add(version, 'inbox', [
          message('row'),
          message(`key ${n % 3}`, { partitionKey: `${n % 3}` }),
          message(`jobKey ${tenant}`, { jobKey: tenant ?? 'shared' }),
        ]);
        const relayed = message(`relayed ${n % 3}`, { destination: 'fifo', partitionKey: `${n % 3}` });
        await this.#shop.add(version, 'outbox', [relayed]);
      }
    }
  }

  /** Produces until `work` has ended. */
  async during<Result>(version: Installation, work: Promise<Result>): Promise<Result> {
    return await work.finally(repeat(() => this.produce(version)));
  }

  /** Waits until all have run, and expects each once and in its key's order. */
  async expectEachOnce(): Promise<void> {
    await untilRow(
      this.#shop,
      `SELECT WHERE (SELECT count(*) FROM effects WHERE line LIKE 'relayed%') >= ${this.#next}
        AND NOT EXISTS (SELECT FROM inbox_messages WHERE message_type = 'job' AND state <> 2)`,
    );
    const ran = new Map(
      await rowsOf(this.#shop, 'SELECT line, array_agg(n ORDER BY place) FROM effects GROUP BY 1'),
    );
    for (const [line, sent] of this.#sent) {
      const seen = line === 'row' ? ran.get(line).sort((a, b) => a - b) : ran.get(line);
      // A job with a `jobKey` replaces one that no worker has claimed, so only the last one must run.
      const owed = line.startsWith('jobKey')
        ? sent.filter((n) => seen.includes(n) || n === sent.at(-1))
        : sent;
      expect(seen, line).toEqual(owed);
    }
  }
}

/** Brings on the schedule's next time and then its run's, and waits for that run. The workers must be running. */
async function runDigest(shop: Shop): Promise<void> {
  for (const type of ['relaybox.schedule:digest', 'digest']) {
    const waits = `message_type = '${type}' AND state = 0 AND next_attempt_at_utc > now()`;
    await untilRow(shop, `SELECT FROM inbox_messages WHERE ${waits}`);
    await shop.pool.query(`UPDATE inbox_keys SET next_attempt_at_utc = now() WHERE head_type = '${type}';
      UPDATE inbox_messages SET next_attempt_at_utc = now() WHERE ${waits}`);
  }
  await untilRow(shop, "SELECT FROM inbox_messages WHERE message_type = 'digest' HAVING bool_and(state = 2)");
}

test("through an upgrade, its rollback and the next upgrade, each job runs once and in its key's order", async () => {
  const shop = await openShop(release, EFFECTS);
  const jobs = new Jobs(shop);
  const digest = { messageType: 'digest', jobKey: 'ann', payload: { line: 'digest', n: 0 }, repeat: true };
  const heldByToday = "SELECT FROM effects WHERE tenant = 'held'";

  // The old functions run through the migration.
  let stopOld = start(shop, old);
  await shop.add(old, 'inbox', [digest]);
  await jobs.during(old, shop.migrate());
  await jobs.produce(old, today);
  await jobs.expectEachOnce();
  await stopOld();

  // Today's functions begin alone, and the schedule gains a tenant. Then the old ones join them, and run the held jobs.
  await hold(shop);
  let stopNew = start(shop, today);
  await shop.add(today, 'inbox', [{ ...digest, tenant: 'ann' }]);
  await jobs.produce(today, old, today);
  await runDigest(shop);
  await untilRow(shop, "SELECT FROM effects WHERE line = 'row' AND tenant = 'bob'");
  stopOld = start(shop, old);
  await jobs.produce(today, old, today, today, old, today);
  await jobs.expectEachOnce();
  await stopOld();

  // The rollback inherits a held backlog, and the rows of the cap.
  await jobs.produce(today);
  await jobs.during(today, shop.deployRelease());
  await stopNew();
  await jobs.produce(today);
  expect(await shop.maintainByRelease({})).toMatchObject({ repairedKeys: 0, failed: {} });
  stopOld = start(shop, old);
  await shop.add(old, 'inbox', [digest]);
  await jobs.produce(old);
  await runDigest(shop);
  await jobs.expectEachOnce();
  const { findings } = Object(await shop.maintainByRelease({ command: 'doctor' }));
  expect(findings.filter(({ severity }) => severity === 'problem')).toEqual([]);

  // The next upgrade finds the hold still in force.
  expect(await jobs.during(old, shop.migrate())).toMatchObject({ applied: [] });
  await stopOld();
  stopNew = start(shop, today);
  await jobs.produce(today, old, today);
  await runDigest(shop);
  expect(await rowsOf(shop, heldByToday)).toEqual([]);
  await endHold(shop);
  await jobs.expectEachOnce();
  await stopNew();

  expect(await rowsOf(shop, heldByToday)).not.toEqual([]);
  expect(await rowsOf(shop, "SELECT is_old FROM effects WHERE line = 'throttled'")).toEqual([[true]]);
  const runs = "SELECT tenant FROM inbox_messages WHERE message_type = 'digest' ORDER BY sequence";
  expect(await rowsOf(shop, runs)).toEqual([['ann'], [null], ['ann']]);
  expect(await rowsOf(shop, "SELECT is_old FROM effects WHERE line = 'digest' ORDER BY place")).toEqual([
    [false],
    [true],
    [false],
  ]);
});

test("a hold and a cap go by the head's tenant, although an old worker has left the key's as it was", async () => {
  const shop = await openShop(release, EFFECTS);
  await shop.migrate();
  await hold(shop);
  await handlerOf(shop, old, 'job')();
  const keys = {
    'into the cap 1': [undefined, 'bob'],
    'into the cap 2': [undefined, 'bob'],
    'into the hold': ['ann', 'held'],
    'out of the hold': ['held', 'ann'],
  };
  for (const [partitionKey, [first, second]] of Object.entries(keys)) {
    await shop.add(today, 'inbox', [
      { messageType: 'first', partitionKey, tenant: first, payload: { line: 'first', n: 0 } },
      { messageType: 'job', partitionKey, tenant: second, payload: { line: partitionKey, n: 1 } },
    ]);
  }
  await handlerOf(shop, old, 'first')();
  expect(await rowsOf(shop, 'SELECT head_type, tenant FROM inbox_keys ORDER BY partition_key')).toEqual(
    Object.values(keys).map(([first]) => ['job', first ?? null]),
  );
  const work = handlerOf(shop, today, 'job');
  const ran = async () => {
    await work();
    return (await rowsOf(shop, 'SELECT line FROM effects WHERE n = 1 ORDER BY line')).flat();
  };

  expect(await ran()).toEqual(['into the cap 1', 'into the cap 2']);
  // No claim looks at a held tenant's key, so only maintenance can correct that one.
  expect(await maintain(shop)).toMatchObject({ repairedKeys: 1 });
  expect(await ran()).toEqual(['into the cap 1', 'into the cap 2', 'out of the hold']);
  await endHold(shop);
  expect(await ran()).toEqual(Object.keys(keys));
});

test('an old relay or ingest drops the tenant and nothing else, and the other ingest knows a repeat', async () => {
  const shop = await openShop(release, EFFECTS);
  await shop.migrate();
  const { brokers, settingsOf } = shop;

  for (const [relayBy, ingestBy] of [old, today].flatMap((each) =>
    [old, today].map((other) => [each, other]),
  )) {
    const relay = relayBy.lambda.createRelay({
      settings: settingsOf('relay'),
      relay: { afterSuccess: 'archive' },
    });
    const ingests = [ingestBy, ingestBy === old ? today : old].map(({ lambda }) =>
      lambda.createIngest({ settings: settingsOf('ingest') }),
    );
    const destinations = Object.keys(brokers.queues).sort();
    const keyOf = (destination: string) => (destination === 'fifo' ? 'key' : undefined);
    const fields = { messageType: 'job', tenant: 'ann', headers: { plan: 'gold' } };
    await shop.add(
      today,
      'outbox',
      destinations.map((destination) => ({
        ...fields,
        destination,
        payload: destination,
        partitionKey: keyOf(destination),
      })),
    );

    await relay({});
    for (const queue of Object.values(brokers.queues)) {
      const Records = await until(
        () => brokers.receive(queue),
        ({ length }) => length > 0,
      );
      for (const ingest of ingests) expect(await ingest({ Records })).toEqual({ batchItemFailures: [] });
      await brokers.remove(queue, Records);
    }

    const archived = relayBy === today ? 'ann' : null;
    const stored = ingestBy === today ? archived : null;
    const columns =
      "payload::json, state, partition_key, headers ->> 'plan', headers ? 'relaybox-tenant', tenant";
    const rowsIn = (table: string) => rowsOf(shop, `SELECT ${columns} FROM ${table} ORDER BY payload::text`);
    const rowsWith = (state: number, tenant: string | null) =>
      destinations.map((destination) => [
        destination,
        state,
        keyOf(destination) ?? null,
        'gold',
        false,
        tenant,
      ]);
    expect(await rowsIn('outbox_messages_archive')).toEqual(rowsWith(2, archived));
    expect(await rowsIn('inbox_messages')).toEqual(rowsWith(0, stored));
    await shop.pool.query(
      'DELETE FROM outbox_messages_archive; DELETE FROM inbox_messages; DELETE FROM inbox_keys',
    );
  }
});
