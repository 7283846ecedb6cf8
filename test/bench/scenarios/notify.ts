import assert from 'node:assert/strict';
import pg from 'pg';
import { inParallel } from '../../../shared/core/parallel.ts';
import { closeConnections, withTransaction } from '../../../shared/lambda/postgres/index.ts';
import { readSettings } from '../../../shared/lambda/settings/environment.ts';
import { type Bench, payload, perSecond, ratio, type Scenario, upTo } from '../scenario.ts';

const AT_ONCE = 16;

/** What `RELAYBOX_NOTIFY` costs busy producers. There is no network, whose waits would hide that cost. */
export const scenario: Scenario = async (bench) => {
  const { on, off } = await bench.compare(9, {
    on: await producers(bench, true),
    off: await producers(bench, false),
  });
  const rates = { 'Producers without `RELAYBOX_NOTIFY`': off, 'Producers with `RELAYBOX_NOTIFY`': on };
  bench.record('producing', rates);
  bench.limit("Producers' rate with `RELAYBOX_NOTIFY`, against without", ratio(on, off), 'at least', 0.8);
};

/** A contender that returns transactions per second. A session listens, as a host would. */
async function producers(bench: Bench, notify: boolean): Promise<() => Promise<number>> {
  const url = await bench.database();
  const listener = new pg.Client(url);
  await listener.connect();
  bench.defer(() => listener.end());
  await listener.query('CREATE TABLE orders (n integer); LISTEN relaybox');
  let wakes = 0;
  listener.on('notification', () => wakes++);

  const settings = readSettings({ RELAYBOX_DATABASE_URL: url, RELAYBOX_NOTIFY: String(notify) });
  bench.defer(closeConnections);
  const placeOrder = (n: number) =>
    withTransaction(
      async ({ tx, outbox }) => {
        await tx.query('INSERT INTO orders (n) VALUES ($1)', [n]);
        await outbox.add({ destination: 'orders', messageType: 'order.placed', payload });
      },
      { settings },
    );

  const count = bench.size(1_000);
  async function measure(): Promise<number> {
    wakes = 0;
    const rate = await perSecond(count, () => inParallel(upTo(count), AT_ONCE, placeOrder));
    assert.equal(wakes > 0, notify, `The listener got ${wakes} wakes with RELAYBOX_NOTIFY=${notify}`);
    return rate;
  }
  await measure();
  return measure;
}
