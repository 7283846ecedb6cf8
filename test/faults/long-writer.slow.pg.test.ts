import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { Deadline } from '../../shared/core/deadline.ts';
import { silent } from '../../shared/core/telemetry.ts';
import { connect } from '../../shared/engines/postgres/driver/connections.ts';
import { postgresOutboxStore } from '../../shared/engines/postgres/outbox/store.ts';
import type { OutgoingMessage } from '../../shared/message/message.ts';
import { runRelay } from '../../shared/outbox/relay.ts';
import { relayDefaults } from '../../shared/outbox/relay-options.ts';
import type { Publisher } from '../../shared/publish/publisher.ts';
import { countingServer } from '../support/buffers.ts';
import { quick } from '../support/engine/relay-world.ts';
import { beginLongWriter } from '../support/long-writer.ts';
import { patience } from '../support/patience.ts';
import { until } from '../support/until.ts';

const PRODUCERS = 3;
const KEYS = 50;
const ROUNDS = 40;

// On the shared server, the long writer would hold back the vacuum of all other tests.
const { url, admin } = await countingServer();

it('beside a long writer, two relays publish each key in order, though commits are late and sends fail', async () => {
  await beginLongWriter(url);
  const published: OutgoingMessage[] = [];
  const broker = failingBroker(published);
  startRelay(broker);
  startRelay(broker);

  await expectOrderedDelivery(published);
  expect((await admin.query('SELECT FROM outbox_leases WHERE floor > 0')).rowCount).toBeGreaterThan(0);
});

it("the manual's vacuum of the leases does not wait for a dump, and shrinks the table while relays run", async () => {
  const [, advised = ''] =
    /`(VACUUM [^`]*outbox_leases)`/.exec(readFileSync('docs/performance.md', 'utf8')) ?? [];
  const pages = async () =>
    (await admin.query("SELECT pg_relation_size('outbox_leases')::int / 8192 AS n")).rows[0].n;
  const dump = await admin.connect();
  onTestFinished(() => dump.release(true));
  await dump.query('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT FROM outbox_leases');
  const published: OutgoingMessage[] = [];
  const broker = failingBroker(published);
  startRelay(broker);
  startRelay(broker);

  await expectOrderedDelivery(published);
  await admin.query(advised);
  expect(await pages()).toBeGreaterThan(1);
  await dump.query('COMMIT');

  async function shrink() {
    await until(() => published.length > 0, Boolean);
    await until(
      () => admin.query(advised).then(pages),
      (count) => count === 1,
    );
  }
  await Promise.all([expectOrderedDelivery(published), shrink()]);
});

/** Runs the producers, and takes their messages out of `published` once all have arrived. */
async function expectOrderedDelivery(published: OutgoingMessage[]): Promise<void> {
  await Promise.all(Array.from({ length: PRODUCERS }, (_, producer) => produce(producer)));
  await until(() => published.length >= PRODUCERS * KEYS * ROUNDS, Boolean, patience.testTimeout);

  const byKey = Map.groupBy(published.splice(0), ({ partitionKey }) => partitionKey);
  expect(byKey.size).toBe(PRODUCERS * KEYS);
  for (const messages of byKey.values())
    expect(messages.map(({ payload }) => Number(payload))).toEqual([...Array(ROUNDS).keys()]);
}

/** Adds one message to each of its own keys in every transaction. Now and then, it lets the others commit first. */
async function produce(producer: number): Promise<void> {
  const client = await admin.connect();
  onTestFinished(() => client.release(true));
  for (let round = 0; round < ROUNDS; round++) {
    await client.query('BEGIN');
    await client.query(
      `INSERT INTO outbox_messages (id, destination, message_type, payload, created_at_utc, partition_key)
       SELECT gen_random_uuid(), 'orders', 'counted', $1, now(), $2::text || '/' || n FROM generate_series(1, $3) AS n`,
      [round, producer, KEYS],
    );
    await sleep(round % 12 === 4 * producer ? 600 : 40);
    await client.query('COMMIT');
  }
}

/** Fails one send in two hundred. */
function failingBroker(published: OutgoingMessage[]): Publisher<OutgoingMessage> {
  let sends = 0;
  return {
    limits: { entries: 10, callBytes: 1_000_000, ordered: false },
    prepare: (entry) => ({ entry, bytes: 1 }),
    send: async (entries) =>
      entries.map((entry) => {
        if (++sends % 200 === 0) return { kind: 'failed', reason: 'Try again' };
        published.push(entry);
        return { kind: 'published' };
      }),
    classify: (error) => ({ kind: 'unavailable', reason: String(error) }),
  };
}

function startRelay(broker: Publisher<OutgoingMessage>): void {
  const database = connect({ url }, { max: 2, connectTimeoutMs: patience.testTimeout });
  const stopping = new AbortController();
  const running = runRelay({
    store: postgresOutboxStore(database),
    destinations: new Map([['orders', broker as Publisher]]),
    deadline: Deadline.in(patience.testTimeout),
    signal: stopping.signal,
    telemetry: silent,
    options: { ...relayDefaults, ...quick },
  });
  onTestFinished(async () => {
    stopping.abort();
    await running.finally(() => database.end());
  });
}
