import { fileURLToPath } from 'node:url';
import { expect, onTestFinished, test } from 'vitest';
import { FunctionHost } from '../../local/processes/host.ts';
import { engine } from '../support/engine/engine.ts';
import { inboxRow, limits } from '../support/inbox-rows.ts';
import { until } from '../support/until.ts';

const entry = fileURLToPath(new URL('children/shares-row.ts', import.meta.url));
const keyed = (externalMessageId: string) => inboxRow({ externalMessageId, partitionKey: 'a' });

test('a kill between a commit and the return of its key delays the key by one lease, and keeps its order', async () => {
  const db = await engine.createDatabase();
  const host = new FunctionHost({ onLog: () => undefined });
  onTestFinished(() => host.stop().then(() => db.drop()));
  await host.add({ name: 'handler', entry, env: { RELAYBOX_DATABASE_URL: db.url }, timeoutMs: 60_000 });
  await db.insert('effects', { id: 'order' });
  await db.inbox.ingest([keyed('first'), keyed('second')]);
  const effects = async () => (await db.effects.all()).slice(1).map((effect) => effect.split(' '));

  // The handler waits for the row until a request has locked its key.
  const order = await db.hold('effects');
  const invocation = host.invoke('handler', {}).catch(String);
  await until(db.waiting, (waiting) => waiting === 1, 60_000);
  const request = await db.inbox.begin(limits);
  await db.inbox.add(request, [keyed('third')]);
  await order.release();
  const [[, pid]] = await until(effects, (committed) => committed.length === 1);
  process.kill(Number(pid), 'SIGKILL');
  expect(await invocation).toContain('SIGKILL');
  await request.commit();
  await db.inbox.ingest([keyed('fourth')]);

  expect(await host.invoke('handler', {})).toMatchObject({ claimed: 0 });
  const [seconds] = await db.secondsLeft('keys', 'locked_until_utc');
  expect(seconds).toBeLessThanOrEqual(120);
  await db.expireInboxLeases();
  expect(await host.invoke('handler', {})).toMatchObject({ handled: 3, lost: 0 });

  expect((await effects()).map(([id]) => id)).toEqual(['first', 'second', 'third', 'fourth']);
  expect(await db.count('inbox', { state: 2, retry_count: 0 })).toBe(4);
  expect(await db.count('keys')).toBe(0);
});
