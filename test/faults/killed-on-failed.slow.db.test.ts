import { fileURLToPath } from 'node:url';
import { expect, onTestFinished, test } from 'vitest';
import { FunctionHost } from '../../local/processes/host.ts';
import { engine } from '../support/engine/engine.ts';
import { daysAgo } from '../support/engine/values.ts';
import { inboxRow } from '../support/inbox-rows.ts';
import { scratchFolder } from '../support/scratch.ts';

const entry = fileURLToPath(new URL('children/compensates.ts', import.meta.url));

test.each([
  ['commits once after the handler was killed in every attempt', { always: 'handler' }, 2, ['refund']],
  ['commits once if it is killed before its commit', { at: 'written' }, 1, ['refund']],
  ['commits once if it is killed after its commit', { at: 'committed' }, 1, ['refund']],
  ['is abandoned after three kills, and writes nothing', { always: 'onFailed' }, 3, []],
])('onFailed %s', async (_, fate, kills, effects) => {
  const db = await engine.createDatabase();
  const lines: string[] = [];
  const host = new FunctionHost({ onLog: (_, line) => lines.push(line) });
  onTestFinished(() => host.stop().then(() => db.drop()));
  const env = { RELAYBOX_DATABASE_URL: db.url, POINTS: scratchFolder() };
  await host.add({ name: 'handler', entry, env, timeoutMs: 60_000 });
  await db.inbox.ingest([inboxRow({ payload: JSON.stringify({ n: 1, ...fate }) })]);

  for (let kill = 0; kill < kills; kill++) {
    await expect(host.invoke('handler', {})).rejects.toThrow('SIGKILL');
    // Saves waiting for the dead process's lease.
    await db.update('inbox', { locked_until_utc: daysAgo(30) }, { state: 1 });
  }
  await host.invoke('handler', {});

  expect(await db.rows('inbox')).toMatchObject([{ state: 3 }]);
  expect(await db.effects.all()).toEqual(effects);
  expect(await db.count('outbox')).toBe(effects.length);
  await expect.poll(() => lines.join().includes('OnFailedAbandoned')).toBe(effects.length === 0);
});
