import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, beforeEach, expect, inject, test, vi } from 'vitest';
import { withTransaction } from '../../shared/lambda/postgres/index.ts';
import { testRelaybox } from '../../shared/testing/index.ts';
import { extract } from '../support/guides.ts';

const [, table = ''] = /^```sql\r?\n(.*?)^```/ms.exec(readFileSync('docs/guides/tenants.md', 'utf8')) ?? [];
const box = await testRelaybox({ url: inject('postgresUrl'), migrations: table });
const calls: string[] = [];
const mail = createServer(({ headers }, response) => {
  const id = String(headers['idempotency-key']);
  calls.push(id);
  response.writeHead(id.startsWith('bad') ? 500 : 200).end();
}).listen(0, '127.0.0.1');
await once(mail, 'listening');
vi.stubEnv('MAIL_URL', `http://127.0.0.1:${(mail.address() as AddressInfo).port}`);
afterAll(() => mail[Symbol.asyncDispose]().then(() => box.close()));

/** Opens a window that lasts an hour, so that the real clock never ends it during a test. */
const openWindow = () => box.query("UPDATE quotas SET used = 0, resets_at = now() + interval '1 hour'");

beforeEach(async () => {
  calls.length = 0;
  await box.reset();
  await box.query("TRUNCATE quotas; INSERT INTO quotas VALUES ('busy', 3), ('calm', 1)");
  await openWindow();
});

const messageType = 'email.requested';
const request = (tenant: string, ...ids: string[]) =>
  withTransaction(({ inbox }) => inbox.add(ids.map((id) => ({ id, messageType, tenant, payload: {} }))), {
    context: box.context(),
  });
const load = async () => (await import(`${extract('tenants')}/send-email.ts`)).handler;

test('parallel instances keep a quota, use no retry and let other tenants pass', async () => {
  const handler = await load();
  await request('busy', ...'abcdefghi');
  await request('calm', 'calm');
  await Promise.all([handler({}, box.context()), (await load())({}, box.context())]);
  await box.runUntilIdle({ handlers: [handler] });
  expect(calls).toHaveLength(4);
  expect(calls).toContain('calm');

  for (const total of [7, 10]) {
    await box.advance('1h');
    await openWindow();
    await box.runUntilIdle({ handlers: [handler] });
    expect(calls).toHaveLength(total);
  }
  expect(await box.query('SELECT DISTINCT retry_count FROM inbox_messages')).toEqual([{ retry_count: 0 }]);
  expect((await box.received()).filter(({ outcome }) => outcome !== 'processed')).toEqual([]);
});

test('a call that fails uses the quota', async () => {
  const handler = await load();
  await request('calm', 'bad');
  await box.runUntilIdle({ handlers: [handler] });
  await box.advance('10m');
  await box.runUntilIdle({ handlers: [handler] });
  expect(calls).toEqual(['bad']);
  expect(await box.query("SELECT used FROM quotas WHERE tenant = 'calm'")).toEqual([{ used: 2 }]);
});

test('the count starts again when its minute is over', async () => {
  await box.query('UPDATE quotas SET used = 9, resets_at = now()');
  await box.deliver(await load(), messageType, {}, { id: 'a', tenant: 'calm' });
  expect(calls).toEqual(['a']);
  expect(
    await box.query(
      "SELECT used, extract(second FROM resets_at)::int AS second FROM quotas WHERE tenant = 'calm'",
    ),
  ).toEqual([{ used: 1, second: 0 }]);
});

test.each([{ tenant: 'new' }, {}])('a message without a quota is Failed: %j', async (options) => {
  const delivery = await box.deliver(await load(), messageType, {}, options);
  expect(delivery).toMatchObject({ outcome: 'failed', reason: expect.stringContaining('no row in quotas') });
  expect(calls).toEqual([]);
});
