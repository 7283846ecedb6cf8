/** Schedules and `inbox.get`, between today's code and the last release that has neither. */
import { randomUUID } from 'node:crypto';
import pg from 'pg';
import { describe, expect, inject, onTestFinished, test } from 'vitest';
import { useDatabase } from '../releases/support/checks.ts';
import { type Installation, installed, workingTree } from '../releases/support/installation.ts';
import { asAdmin, urlAs } from '../support/database.ts';
import { until } from '../support/until.ts';

const today = await workingTree();
const inbox = today.postgres.postgresInbox();
const HOUR_MS = 3_600_000;
const key = { messageType: 'fee', jobKey: 'a' };
const later = { ...key, payload: 1, delaySeconds: 3_600 };

async function committed<Result>(url: string, work: (tx: pg.Client) => Promise<Result>): Promise<Result> {
  const client = await new pg.Client(url).connect();
  try {
    await client.query('BEGIN');
    const result = await work(client);
    await client.query('COMMIT');
    return result;
  } finally {
    await client.end();
  }
}

async function invoke({ lambda }: Installation, options: object, runs: unknown[]): Promise<void> {
  const handler = lambda.inboxHandler(
    { messageType: 'fee', ...options },
    ({ jobKey }) => void runs.push(jobKey),
  );
  await handler({}).finally(() => lambda.closeConnections());
}

describe.each(inject('builds').filter(({ version }) => version === '0.18.0'))('$version', async (release) => {
  const old = await installed(release);
  const oldInbox = old.postgres.postgresInbox();

  test('keeps the schedules through a rollback, and its cancel ends one', async () => {
    const { pool, url } = await useDatabase();
    await today.cli('migrate');
    let first = Date.now() + HOUR_MS;
    const schedule = () => ({
      next: (after: Date) => new Date(+after < first ? first : first + 24 * HOUR_MS),
    });
    const keys = ['a', 'b'].map((jobKey) => ({ ...key, jobKey }));
    const runs: unknown[] = [];
    await committed(url, (tx) =>
      inbox.add(
        tx,
        keys.map((each) => ({ ...each, payload: 1, repeat: true })),
      ),
    );
    await invoke(today, { schedule }, runs);
    // Two hours pass.
    first -= 2 * HOUR_MS;
    await pool.query("UPDATE inbox_keys SET next_attempt_at_utc = now() - interval '1 hour'");
    await pool.query(
      `UPDATE inbox_messages SET next_attempt_at_utc = $1::text::timestamptz,
         headers = jsonb_build_object('relaybox-scheduled-at', $1::text, 'relaybox-schedule', '{}') WHERE state = 0`,
      [new Date(first).toISOString()],
    );
    const timers = async () =>
      (await pool.query('SELECT * FROM inbox_messages WHERE state <> 2 ORDER BY id')).rows;
    const before = await timers();

    await old.postgres.migrate(pool, old.postgres.postgresNames(), { onNewerSchema() {} });
    await invoke(old, {}, runs);
    await old.cli('purge', 'inbox', '--older-than', '0', '--allow-duplicates', '--yes');
    expect([before.length, await timers(), runs]).toEqual([2, before, []]);
    expect(await committed(url, (tx) => oldInbox.cancel(tx, keys[1]))).toBe('cancelled');

    await invoke(today, { schedule }, runs);
    expect(runs).toEqual(['a']);
    expect(await committed(url, (tx) => inbox.get(tx, keys))).toMatchObject([
      { state: 'processed', nextAt: new Date(first + 24 * HOUR_MS) },
      undefined,
    ]);
  });

  test("has a schema on which today's add, cancel and get are refused, and write nothing", async () => {
    const { pool, url } = await useDatabase();
    await old.cli('migrate');
    const plain = { messageType: 'fee', id: 'plain', payload: 1, delaySeconds: 3_600 };
    await committed(url, (tx) => oldInbox.add(tx, [later, plain]));
    const rows = async () =>
      (
        await pool.query(
          'SELECT i::text FROM inbox_messages AS i UNION SELECT k::text FROM inbox_keys AS k ORDER BY 1',
        )
      ).rows;
    const before = await rows();
    const calls: [string, (tx: pg.Client) => Promise<unknown>][] = [
      ['add', (tx) => inbox.add(tx, { ...plain, id: 'other' })],
      ['add', (tx) => inbox.add(tx, { ...later, postpone: false })],
      ['add', (tx) => inbox.add(tx, { ...key, payload: 1, repeat: true })],
      ['cancel', (tx) => inbox.cancel(tx, key)],
      ['cancel', (tx) => inbox.cancel(tx, { id: plain.id })],
      ['get', (tx) => inbox.get(tx, key)],
    ];

    for (const [method, call] of calls) {
      // The application catches the error, and commits.
      expect
        .soft(await committed(url, (tx) => call(tx).catch((error) => error)), String(call))
        .toMatchObject({
          name: 'SchemaError',
          message: expect.stringMatching(new RegExp(`^inbox\\.${method} .*"relaybox migrate"`)),
        });
    }
    expect([before.length, await rows()]).toEqual([3, before]);
  });

  test('goes on adding, cancelling and handling while the migration builds the index of jobs', async () => {
    const { pool, url } = await useDatabase();
    await old.cli('migrate');
    // On an empty table, the migration would build the index under a lock.
    await pool.query(`INSERT INTO inbox_messages (id, source, external_message_id, message_type, payload, partition_key, state, created_at_utc, processed_at_utc)
      SELECT gen_random_uuid(), 'relaybox-job:fee', n, 'fee', '1', n, 2, now(), now() FROM generate_series(1, 20000) AS n`);
    const report = await new pg.Client(url).connect();
    // A build that lets writers in must wait for every older snapshot, so this holds it before its end.
    await report.query('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1');
    const migration = today.postgres.migrate(pool, today.postgres.postgresNames());
    const index = async () =>
      (
        await pool.query(
          "SELECT indisvalid FROM pg_index WHERE indexrelid = to_regclass('ix_inbox_messages_jobs')",
        )
      ).rows;
    const runs: unknown[] = [];
    try {
      await until(index, (found) => found.length > 0);
      await committed(url, (tx) => oldInbox.add(tx, [later, { ...key, jobKey: 'b', payload: 1 }]));
      expect(await committed(url, (tx) => oldInbox.cancel(tx, key))).toBe('cancelled');
      await invoke(old, {}, runs);
      expect([runs, await index()]).toEqual([['b'], [{ indisvalid: false }]]);
    } finally {
      await report.end();
      await migration;
    }
    expect(await index()).toEqual([{ indisvalid: true }]);
    expect(await committed(url, (tx) => inbox.get(tx, { ...key, jobKey: 'b' }))).toMatchObject({
      state: 'processed',
    });
  });

  test('has a hand-made login that still adds and cancels, and is told how to get a status', async () => {
    const role = `producer_${randomUUID().slice(0, 8)}`;
    // These run in reverse, so the database goes first.
    onTestFinished(
      async () => void (await asAdmin(inject('postgresUrl'), (admin) => admin.query(`DROP ROLE ${role}`))),
    );
    const { pool, url } = await useDatabase();
    await pool.query(`CREATE ROLE ${role} LOGIN PASSWORD 'secret'`);
    await old.cli('migrate');
    await pool.query(await old.cli('grants', '--for', 'producer', '--to', role));
    await today.cli('migrate');
    const own = urlAs(url, role, 'secret');

    for (const each of [oldInbox, inbox]) {
      expect(await committed(own, (tx) => each.add(tx, later))).toMatchObject({ added: true });
      expect(await committed(own, (tx) => each.cancel(tx, key))).toBe('cancelled');
    }
    const { id } = await committed(own, (tx) => inbox.add(tx, later));
    await expect(committed(own, (tx) => inbox.get(tx, key))).rejects.toMatchObject({
      name: 'SchemaError',
      message: expect.stringMatching(/needs relaybox_inbox_get.*"relaybox grants"/),
    });
    await pool.query(await today.cli('grants', '--for', 'producer', '--to', role));
    expect(await committed(own, (tx) => inbox.get(tx, key))).toMatchObject({ id });
  });
});
