import assert from 'node:assert/strict';
import { closeConnections, withTransaction } from '../../../shared/lambda/postgres/index.ts';
import { readSettings } from '../../../shared/lambda/settings/environment.ts';
import { FIRST_TABLE, orms } from '../contenders/orms.ts';
import { median, poolFor, ratio, type Scenario } from '../scenario.ts';

/** The CPU time of a transaction through each ORM: in `withTransaction`, and on its own pool without Relaybox. */
export const scenario: Scenario = async (bench) => {
  const url = await bench.database();
  const admin = poolFor(bench, url);
  await admin.query(FIRST_TABLE);
  const settings = readSettings({ RELAYBOX_DATABASE_URL: url });
  bench.defer(closeConnections);
  const count = bench.size(300);
  const ratios: number[] = [];
  let written = 0;

  async function cpuMs(transaction: (id: string) => PromiseLike<unknown>): Promise<number> {
    const before = process.cpuUsage();
    for (let n = 0; n < count; n++) await transaction(String(++written));
    const { user, system } = process.cpuUsage(before);
    return (user + system) / 1000 / count;
  }

  for (const [name, open] of Object.entries(orms)) {
    const { own, on } = await open(bench, url);
    const contenders = {
      [`${name} on tx`]: () =>
        cpuMs((id) => withTransaction(async ({ tx }) => await on(tx, id), { settings })),
      [`${name} on its own pool`]: () => cpuMs(own),
    };
    for (const warmUp of Object.values(contenders)) await warmUp();
    const [onTx, onPool] = Object.values(await bench.compare(7, contenders));
    bench.orm({ name, cpuMs: median(onTx), ratio: ratio(onTx, onPool) });
    ratios.push(ratio(onTx, onPool));
  }
  bench.limit(
    'CPU of an ORM on `tx`, against its own pool: the highest ratio',
    Math.max(...ratios),
    'at most',
    3,
  );
  assert.equal((await admin.query('SELECT FROM t0')).rowCount, written);
};
