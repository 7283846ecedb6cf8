/** The last release's code on today's routines: beside a deployment, and after its rollback. */
import { randomUUID } from 'node:crypto';
import type pg from 'pg';
import { expect, inject, test, vi } from 'vitest';
import type { BuiltRelease } from '../releases/build.ts';
import { useDatabase } from '../releases/support/checks.ts';
import { type Installation, installed, workingTree } from '../releases/support/installation.ts';

const [old, today] = [await installed(inject('builds').at(-1) as BuiltRelease), await workingTree()];

/** Calls each routine in each of its forms, in one transaction. It leaves two messages that are due. */
async function callRoutines({ postgres }: Installation, pool: pg.Pool): Promise<void> {
  const [inbox, outbox, id] = [postgres.postgresInbox(), postgres.postgresOutbox(), randomUUID()];
  const webhook = { source: 'stripe', id, messageType: 'due', payload: 'webhook', partitionKey: id };
  const delayed = { source: 'shop', id, messageType: 'due', payload: 'cancelled', delaySeconds: 3600 };
  const keyed = { messageType: 'due', jobKey: id, payload: 'replaced', delaySeconds: 3600 };
  const tx = await pool.connect();
  try {
    await tx.query('BEGIN');
    await tx.query("SELECT relaybox_add('orders', 'placed', '1', $1, delay_seconds => 3600)", [id]);
    expect(await outbox.cancel(tx, id)).toBe('cancelled');
    expect(await inbox.add(tx, [webhook, webhook])).toMatchObject([{ added: true }, { added: false }]);
    for (const job of [delayed, keyed]) {
      await inbox.add(tx, job);
      expect(await inbox.cancel(tx, job)).toBe('cancelled');
    }
    await inbox.add(tx, [keyed, { messageType: 'due', jobKey: id, payload: 'job' }]);
    await tx.query('COMMIT');
  } finally {
    tx.release();
  }
}

async function routineTexts(pool: pg.Pool): Promise<unknown[]> {
  return (await pool.query('SELECT oid, prosrc, proacl FROM pg_proc WHERE prosecdef ORDER BY oid')).rows;
}

test("the last release's functions add, move and cancel during and after the migration", async () => {
  const { pool } = await useDatabase();
  await old.cli('migrate');
  let [rounds, migrated] = [0, false];
  const migration = today.cli('migrate').finally(() => {
    migrated = true;
  });
  for (; !migrated; rounds++) await callRoutines(old, pool);
  await migration;
  await callRoutines(old, pool);

  const payloads: unknown[] = [];
  const handler = old.lambda.inboxHandler(
    { messageType: 'due' },
    async ({ payload }) => void payloads.push(payload),
  );
  await handler({}).finally(() => old.lambda.closeConnections());
  expect(payloads.sort()).toEqual([...Array(rounds + 1).fill('job'), ...Array(rounds + 1).fill('webhook')]);
});

test("after a rollback, the last release's migration and doctor leave today's routines alone", async () => {
  const { pool } = await useDatabase();
  await today.cli('migrate');
  const before = await routineTexts(pool);

  const report = await old.postgres.migrate(pool, old.postgres.postgresNames(), { onNewerSchema: vi.fn() });
  // It exits with 1, because no relay has run.
  const { findings } = JSON.parse(await old.cli('doctor', '--json').catch(({ stdout }) => stdout));

  expect(report.applied).toEqual([]);
  const ofSchema = findings.filter(({ check }) => ['schema', 'table', 'index'].includes(check));
  expect(ofSchema.map(({ severity }) => severity)).toEqual(['ok', 'ok', 'ok']);
  expect(await routineTexts(pool)).toEqual(before);
  await callRoutines(old, pool);
});

test("after a rollback, the last release's commands show and requeue a message whose id was taken", async () => {
  const { pool } = await useDatabase();
  await today.cli('migrate');
  const id = randomUUID();
  for (const type of ['placed', 'paid'])
    await pool.query("SELECT relaybox_add('orders', $1, '1', $2)", [type, id]);

  expect(await old.cli('failed', '--outbox', '--json')).toContain(`its id ${id} belongs to`);
  await old.cli('requeue', '--all', '--outbox', '--type', 'paid', '--yes');
  expect((await pool.query('SELECT state FROM outbox_messages')).rows).toEqual([{ state: 0 }, { state: 0 }]);
});
