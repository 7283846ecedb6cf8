import { fileURLToPath } from 'node:url';
import { expect, onTestFinished, test } from 'vitest';
import { FunctionHost } from '../../local/processes/host.ts';
import { postgresInbox } from '../../shared/engines/postgres/index.ts';
import { postgres } from '../support/engine/postgres.ts';
import type { TestTx } from '../support/engine/test-engine.ts';
import { secondsFromNow } from '../support/engine/values.ts';
import { LONG_MS } from '../support/patience.ts';
import { until } from '../support/until.ts';

const entry = fileURLToPath(new URL('children/keeps-schedule.ts', import.meta.url));
const HOUR_MS = 3_600_000;
const inbox = postgresInbox();

test('a kill at any statement of a schedule or its run loses no run, doubles none and undoes no cancel', async () => {
  const db = await postgres.createDatabase();
  const host = new FunctionHost({ onLog: () => undefined });
  onTestFinished(() => host.stop().then(() => db.drop()));
  for (const name of ['victim', 'survivor'])
    await host.add({ name, entry, env: { RELAYBOX_DATABASE_URL: db.url }, timeoutMs: LONG_MS });
  async function request(work: (tx: TestTx) => Promise<unknown>): Promise<void> {
    const { tx, commit, rollback } = await db.begin();
    await work(tx).then(commit).finally(rollback);
  }

  const first = Date.now() - HOUR_MS;
  const keys = ['kept', 'cancelled', 'saved'].map((jobKey) => ({ messageType: 'fee', jobKey }));
  const [kept, cancelled, saved] = keys.map((key) => ({ ...key, payload: { first }, repeat: true }));
  /** What each kill has left: the numbers of claimed schedules, of runs and of their effects. */
  const stages = new Set<string>();
  for (let [dieAt, killed] = [1, true]; killed; dieAt++) {
    await db.clear();
    // A process that has done its startup check counts only the statements of its run.
    await host.invoke('victim', {});
    await request((tx) => inbox.add(tx, [kept, cancelled, saved]));
    await db.update('inbox', { created_at_utc: secondsFromNow(-7_200) });
    killed = await host.invoke('victim', { dieAt }).then(
      () => false,
      (error) => String(error).includes('SIGKILL') || Promise.reject(error),
    );
    await until(db.openTransactions, (open) => open === 0);
    const claimed = await db.count('inbox', { message_type: 'relaybox.schedule:fee', state: 1 });
    stages.add([claimed, await db.count('inbox', { message_type: 'fee' }), await db.count('effects')].join());

    // The dead worker still holds its leases.
    await request((tx) => inbox.cancel(tx, cancelled).then(() => inbox.add(tx, saved)));
    await db.expireInboxLeases();
    await until(
      () => host.invoke('survivor', {}),
      (report) => Object(report).claimed === 0,
    );

    const at = `after a kill at statement ${dieAt}`;
    const effects = (await db.effects.all()).sort();
    const owed = [`kept ${first}`, `saved ${first}`];
    expect([owed, [`cancelled ${first}`, ...owed]], at).toContainEqual(effects);
    expect(await db.rows('inbox', { state: [0, 1, 3] }, { orderBy: ['partition_key'] }), at).toMatchObject(
      ['kept', 'saved'].map((key) => ({
        partition_key: key,
        headers: { 'relaybox-scheduled-at': new Date(first + 24 * HOUR_MS).toISOString() },
      })),
    );
  }
  expect([...stages]).toEqual(expect.arrayContaining(['0,0,0', '3,0,0', '0,3,0', '0,3,1', '0,3,3']));
});
