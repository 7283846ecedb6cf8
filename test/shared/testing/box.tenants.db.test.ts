/** A tenant through the functions, the commands and the test kit. */
import { afterAll, beforeEach, expect, test } from 'vitest';
import { digestOf } from '../../../shared/engines/sqlserver/digest.ts';
import type { Message, NewInboxMessage } from '../../../shared/index.ts';
import { cron } from '../../../shared/schedule/index.ts';
import { testTools } from '../../../shared/testing/index.ts';
import { cli } from '../../support/cli.ts';
import { inboxHandler, ofEngine, openBox, withTransaction } from '../../support/engine/box.ts';

const box = await openBox();
let seen: Message[] = [];
beforeEach(async () => {
  seen = [];
  await box.reset();
});
afterAll(() => box.close());

const job = (tenant?: string, more = {}) => ({ messageType: 'sync', payload: {}, tenant, ...more });
const add = (...messages: NewInboxMessage[]) =>
  withTransaction(({ inbox }) => inbox.add(messages), { context: box.context() });
const operator = (...words: string[]) => cli([...words, '--yes', '--url', box.url]);
const note = (message: Message) => void seen.push(message);
const tenants = () => seen.map(({ tenant }) => tenant);

async function runAfter(time: Parameters<typeof box.advance>[0], handler): Promise<void> {
  await box.advance(time);
  await box.runUntilIdle({ handlers: [handler] });
}

test("a run has its schedule's tenant, also when an operator asks for it", async () => {
  const daily = inboxHandler({ messageType: 'sync', schedule: () => cron('0 7 * * *', 'UTC') }, note);
  const [{ id }] = await add(job('a', { jobKey: 'k', repeat: true }));
  await runAfter('0s', daily);
  await runAfter('1d', daily);
  await operator('requeue', id, '--now');
  await runAfter('0s', daily);
  expect(tenants()).toEqual(['a', 'a']);
});

test('the run of a schedule without a tenant has none, although it replaces a job that has one', async () => {
  const daily = inboxHandler({ messageType: 'sync', schedule: () => cron('0 7 * * *', 'UTC') }, note);
  await add(
    job(undefined, { jobKey: 'k', repeat: true }),
    job('a', { jobKey: 'k', delaySeconds: 30 * 86_400 }),
  );
  await runAfter('0s', daily);
  await runAfter('1d', daily);
  expect([tenants(), (await box.received()).length]).toEqual([[undefined], 1]);
});

test('a retry, a replay and an erased row keep the tenant', async () => {
  const handler = inboxHandler({ messageType: 'sync' }, (message) => {
    note(message);
    if (seen.length === 1) throw new Error('once');
  });
  await add(job('a', { payload: { secret: 1 } }));
  await runAfter('0s', handler);
  await runAfter('1h', handler);
  const [{ id }] = await box.query(
    ofEngine({ postgres: 'SELECT id FROM inbox_messages', sqlserver: 'SELECT Id AS id FROM InboxMessages' }),
  );
  await operator('replay', String(id), '--inbox', '--reason', 'x');
  await runAfter('0s', handler);
  await operator('erase', String(id), '--reason', 'x');
  expect(tenants()).toEqual(['a', 'a', 'a']);
  const stored = ofEngine({
    postgres: 'SELECT tenant, payload FROM inbox_messages',
    sqlserver: 'SELECT Tenant AS tenant, Payload AS payload FROM InboxMessages',
  });
  expect(await box.query(stored)).toEqual([{ tenant: 'a', payload: '{}' }]);
});

test('advance ages the messages that have a tenant, and no others', async () => {
  await add(job('a'), job());
  await runAfter('3d', inboxHandler({ messageType: 'sync' }, note));
  const days = seen.map(
    ({ tenant, createdAt }) =>
      `${tenant} ${Math.abs(Math.round((Date.now() - Date.parse(createdAt)) / 86_400_000))}`,
  );
  expect(days.sort()).toEqual(['a 3', 'undefined 0']);
});

test("advance moves a tenant's hold, and reset forgets it", async () => {
  await box.query(
    ofEngine({
      postgres: "INSERT INTO relaybox_tenants VALUES ('', 'sync', 'a', now() + interval '1 hour')",
      sqlserver: `INSERT INTO RelayboxTenants (LaneDigest, Tenant, HeldUntilUtc)
        VALUES (0x${digestOf('', 'sync').toString('hex')}, N'a', DATEADD(hour, 1, SYSDATETIMEOFFSET()))`,
    }),
  );
  const holds = ofEngine({
    postgres: 'SELECT (held_until_utc > now())::int AS held FROM relaybox_tenants',
    sqlserver: 'SELECT IIF(HeldUntilUtc > SYSDATETIMEOFFSET(), 1, 0) AS held FROM RelayboxTenants',
  });
  const found = [];
  for (const step of [() => box.advance('30m'), () => box.advance('31m'), () => box.reset()])
    found.push(await step().then(() => box.query(holds)));
  expect(found).toEqual([[{ held: 1 }], [{ held: 0 }], []]);
});

test("testTools refuses another tenant's id and jobKey, and keeps a key's tenant", async () => {
  const { inbox } = testTools();
  const [named, keyed, repeated] = [{ id: '1' }, { jobKey: 'job' }, { jobKey: 'schedule', repeat: true }];
  for (const more of [named, keyed, repeated]) {
    await inbox.add(job('a', more));
    await inbox.add(job(undefined, more));
  }
  for (const more of [named, keyed, repeated, { ...keyed, repeat: true }, { jobKey: 'schedule' }])
    await expect(inbox.add(job('b', more))).rejects.toThrow('another tenant');
});
