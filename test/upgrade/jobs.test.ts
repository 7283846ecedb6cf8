/** Delayed jobs, while 0.7.0 and today's code run side by side. 0.7.0 is the last release without them. */
import assert from 'node:assert/strict';
import { expect, inject, onTestFinished, test } from 'vitest';
import { readSettings } from '../../shared/lambda/settings/environment.ts';
import { useDatabase } from '../releases/support/checks.ts';
import { installed, workingTree } from '../releases/support/installation.ts';

const build = inject('builds').find(({ version }) => version === '0.7.0');
assert(build);
const earlier = await installed(build);
const today = await workingTree();

/** Without `settings`, it would stay on the first test's database. */
const withTransaction: typeof today.lambda.withTransaction = (work) =>
  today.lambda.withTransaction(work, { settings: readSettings(process.env) });

const atOnce = { source: 'shop', id: 'now', messageType: 'remind', payload: 1 };
const delayed = [
  { ...atOnce, id: 'in one day', delaySeconds: 86_400 },
  { ...atOnce, id: 'in two days', sendAt: new Date(Date.now() + 2 * 86_400_000) },
];

test('a worker of 0.7.0 on the new schema runs a delayed job at its time', async () => {
  const { pool } = await useDatabase();
  onTestFinished(() => earlier.lambda.closeConnections());
  for (const { postgres } of [earlier, today]) await postgres.migrate(pool, postgres.postgresNames());
  await withTransaction(({ inbox }) => inbox.add(delayed));
  await earlier.lambda.withTransaction(({ inbox }) => inbox.add(atOnce));

  const ran: string[] = [];
  const handler = earlier.lambda.inboxHandler({ messageType: 'remind' }, ({ id }) => void ran.push(id));
  for (const { id } of [atOnce, ...delayed]) {
    await handler({});
    expect(ran.splice(0)).toEqual([id]);
    await pool.query(
      "UPDATE inbox_messages SET next_attempt_at_utc = next_attempt_at_utc - interval '25 hours'",
    );
  }
});

test("a new producer on 0.7.0's schema is told to migrate for a delay or a cancel, and its other adds work", async () => {
  const { pool } = await useDatabase();
  await earlier.postgres.migrate(pool, earlier.postgres.postgresNames());
  const refusal = { name: 'SchemaError', message: expect.stringContaining('relaybox migrate') };
  for (const job of delayed)
    await expect(withTransaction(({ inbox }) => inbox.add([atOnce, job]))).rejects.toMatchObject(refusal);
  await expect(withTransaction(({ inbox }) => inbox.cancel(atOnce))).rejects.toMatchObject(refusal);

  const results = await withTransaction(async ({ inbox, outbox }) => [
    await inbox.add(atOnce),
    await outbox.add({ destination: 'mail', messageType: 'remind', payload: 1, delaySeconds: 60 }),
  ]);
  expect(results).toMatchObject([{ added: true }, { added: true }]);

  await today.postgres.migrate(pool, today.postgres.postgresNames());
  expect(await withTransaction(({ inbox }) => inbox.add(delayed))).toMatchObject([
    { added: true },
    { added: true },
  ]);
});
