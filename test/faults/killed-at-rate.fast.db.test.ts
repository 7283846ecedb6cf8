import { fileURLToPath } from 'node:url';
import { expect, onTestFinished, test } from 'vitest';
import { FunctionHost } from '../../local/processes/host.ts';
import { engine } from '../support/engine/engine.ts';
import { daysAgo } from '../support/engine/values.ts';
import { inboxRow } from '../support/inbox-rows.ts';

const entry = fileURLToPath(new URL('children/limited.ts', import.meta.url));

test('a start counts towards the rate although its process was killed', async () => {
  const db = await engine.createDatabase();
  const host = new FunctionHost({ onLog: () => {} });
  onTestFinished(() => host.stop().then(() => db.drop()));
  await host.add({ name: 'handler', entry, env: { RELAYBOX_DATABASE_URL: db.url }, timeoutMs: 60_000 });
  const rows = [inboxRow({ payload: '{"kills":true}' }), inboxRow(), inboxRow(), inboxRow()];
  await db.inbox.ingest(rows);

  await expect(host.invoke('handler', {})).rejects.toThrow('SIGKILL');
  // Saves waiting for the dead process's lease.
  await db.update('inbox', { locked_until_utc: daysAgo(30) }, { state: 1 });
  await host.invoke('handler', {});

  expect(await db.effects.all()).toEqual(rows.slice(0, 2).map((row) => row.externalMessageId));
  expect(await db.count('inbox', { state: 0 })).toBe(2);
});
