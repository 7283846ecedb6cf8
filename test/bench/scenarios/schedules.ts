import { BATCH_SIZE } from '../contenders/effects.ts';
import { pgBossTenants, type RunSchedules, relayboxTenants, type Tenants } from '../contenders/tenants.ts';
import { shown } from '../report.ts';
import { say } from '../run.ts';
import { type Bench, median, medianRound, type Scenario } from '../scenario.ts';

const ZONES = 400;

/** The time from the moment at which all tenants' schedules are due, beside pg-boss's schedules. */
export const scenario: Scenario = async (bench) => {
  const few = { count: 1_000, zones: 1, batchSize: BATCH_SIZE };
  const many = { ...few, count: 10_000 };
  const small = await measure(bench, few);
  await measure(bench, { ...few, zones: ZONES });
  const large = await measure(bench, many);
  await measure(bench, { ...many, zones: ZONES });
  await measure(bench, { ...few, batchSize: 1 });
  const growth = large.seconds / small.seconds / 10;
  bench.limit("A tenant's time among 10,000 schedules, against that among 1,000", growth, 'at most', 1.3);
  bench.limit(
    'The rate of 10,000 schedules, against pg-boss',
    large.peerSeconds / large.seconds,
    'at least',
    2.3,
  );
};

async function measure(bench: Bench, tenants: Tenants) {
  const sized = { ...tenants, count: bench.size(tenants.count) };
  const [ours, theirs] = [await relayboxTenants(bench, sized), await pgBossTenants(bench, sized)];
  const seconds = (run: RunSchedules, makeOnly: boolean) => async () =>
    sized.count / (await run({ makeOnly })).perSecond;
  say(
    `  ${shown(tenants.count)} tenants, zones: ${tenants.zones}, batch size: ${tenants.batchSize}, in seconds`,
  );
  const making = await bench.compare(1, {
    'Relaybox, making': seconds(ours, true),
    'pg-boss, making': seconds(theirs, true),
  });
  const all = await bench.compare(3, { Relaybox: seconds(ours, false), 'pg-boss': seconds(theirs, false) });
  const [total, peerTotal] = medianRound(all.Relaybox, all['pg-boss']);
  const row = {
    ...tenants,
    seconds: total,
    peerSeconds: peerTotal,
    makingSeconds: median(making['Relaybox, making']),
    peerMakingSeconds: median(making['pg-boss, making']),
  };
  bench.schedule(row);
  return row;
}
