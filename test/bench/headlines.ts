/** The rates and ratios of the manual, and the figures that the README repeats. */
import assert from 'node:assert/strict';
import { usageOf } from '../../scripts/cost/counts.ts';
import { coreShare, DEFAULT_MB } from './lambda.ts';
import {
  BATCHES,
  GRAPHILE,
  GRAPHILE_TUNED,
  GRAPHILE_TWICE,
  type Latency,
  PG_BOSS,
  type QuietWaitRow,
  type RaceRow,
  type Report,
  SINGLE,
  shown,
  shownWait,
} from './report.ts';

/** Relaybox and a peer in the same race. */
interface Pair {
  readonly label: string;
  readonly work: string;
  readonly peer: string;
  readonly inReadme?: true;
}

/** The README shows each peer at its best with writes that take effect once. */
const PAIRS: readonly Pair[] = [
  { label: 'pg-boss, one message in each transaction', work: SINGLE, peer: PG_BOSS, inReadme: true },
  { label: 'pg-boss, with batches of 50 on both sides', work: BATCHES.batch, peer: PG_BOSS },
  {
    label: 'The same, with one statement for each message',
    work: BATCHES.message,
    peer: PG_BOSS,
  },
  { label: 'graphile-worker, in a hand-written transaction', work: SINGLE, peer: GRAPHILE },
  {
    label: 'graphile-worker, in a hand-tuned transaction',
    work: SINGLE,
    peer: GRAPHILE_TUNED,
    inReadme: true,
  },
  {
    label: 'The same, while Relaybox takes batches, with one statement for each message',
    work: BATCHES.message,
    peer: GRAPHILE_TUNED,
    inReadme: true,
  },
  {
    label: 'graphile-worker, without a transaction, so a crash may repeat a write',
    work: SINGLE,
    peer: GRAPHILE_TWICE,
  },
];

const BOTH_SIZES = `Measured, with a whole core | Estimated, at ${DEFAULT_MB.handler} MB`;

/** Relaybox's own rates, as the medians of their rounds. */
export function rateTable(races: readonly RaceRow[]): string[] {
  function row(label: string, work: string): string {
    const { perSecond, cpuMs } = oursIn(races, work);
    return `| ${label} | ${shown(perSecond, 2)} | ${shown(rateAtDefaultMemory(perSecond, cpuMs), 2)} |`;
  }
  return [
    `| Messages a second, for one instance | ${BOTH_SIZES} |`,
    '| --- | --: | --: |',
    row('One message in each transaction', SINGLE),
    row('Batches of 50, with one statement for each message', BATCHES.message),
    row('Batches of 50, with one statement for each batch', BATCHES.batch),
  ];
}

/** Compares Relaybox with each peer, with a whole core and at a handler's default memory. */
export function memoryTable(races: readonly RaceRow[], pairs = PAIRS): string[] {
  const rows = pairs.map(({ label, work, peer }) => {
    const theirs = races.find((row) => row.work === work && row.name === peer) ?? assert.fail(label);
    const estimate = ratioAtDefaultMemory(oursIn(races, work), theirs);
    return `| ${label} | ${theirs.ratio.toFixed(2)}× | ${estimate.toFixed(1)}× |`;
  });
  return [`| Relaybox's rate ÷ that of | ${BOTH_SIZES} |`, '| --- | --: | --: |', ...rows];
}

/** The README's rates and times. */
export function headlineFigures({ races, latencies, counts, quietWaits }: Report): string[] {
  const modelledMs = (route: 'inbox.add' | 'inboxHandler'): string => shown(usageOf(route, 1, counts).p50Ms);
  const waitBeside = (busyTenants: number): string =>
    medianWait(quietWaits.filter((row) => row.busyTenants === busyTenants && row.name === 'Relaybox'));
  return [
    ...rateTable(races),
    '',
    '| Median time | Measured, in a long-running process | Modelled, on Lambda |',
    '| --- | --: | --: |',
    `| From a job's commit until it is handled | ${aloneMs(latencies, 'Relaybox')} ms | ${modelledMs('inbox.add')} ms |`,
    `| The same for a message through the outbox and SQS | | ${modelledMs('inboxHandler')} ms |`,
    `| A quiet tenant's wait, beside one tenant's backlog | ${waitBeside(1)} | |`,
    `| The same, beside 80 tenants' backlogs | ${waitBeside(80)} | |`,
  ];
}

/** The README's ratios, and the peers' times. */
export function headlineRatios({
  races,
  latencies,
  quietWaits,
}: Pick<Report, 'races' | 'latencies' | 'quietWaits'>): string[] {
  const pairs = PAIRS.filter(({ inReadme }) => inReadme);
  const peers = quietWaits.filter(({ name }) => !name.startsWith('Relaybox'));
  const waitBeside = (busyTenants: number): string =>
    medianWait(peers.filter((row) => row.busyTenants === busyTenants));
  return [
    ...memoryTable(races, pairs),
    '',
    `The tuned graphile-worker handles a job ${aloneMs(latencies, GRAPHILE_TUNED)} ms after its commit. With the best of three other queues, a quiet tenant waits ${waitBeside(1)} beside one backlog, and ${waitBeside(80)} beside 80.`,
  ];
}

/** Relaybox has the first row of each race. */
function oursIn(races: readonly RaceRow[], work: string): RaceRow {
  return races.find((row) => row.work === work) ?? assert.fail(`No race ran for ${work}`);
}

function aloneMs(latencies: readonly Latency[], name: string): string {
  const found = latencies.find(
    (row) => row.table === 'alone' && row.network === 'simulated' && row.name === name,
  );
  return shown((found ?? assert.fail(`No latency was measured for ${name}`)).p50Ms, 2);
}

/** The shortest median of these contenders. */
function medianWait(waits: readonly QuietWaitRow[]): string {
  const [best = assert.fail('No wait was measured')] = waits.toSorted((a, b) => a.p50Ms - b.p50Ms);
  return shownWait(best.p50Ms, best.maxWaitMs);
}

/**
 * Takes the lower of two estimates. The capped rates alone are too kind if only Relaybox reaches its cap.
 * For example, rates of 289 and 167 a second give 1.7, where CPU times of 1 and 1.4 ms give 1.4.
 */
function ratioAtDefaultMemory(ours: RaceRow, peer: RaceRow): number {
  const ourRate = rateAtDefaultMemory(peer.oursPerSecond, ours.cpuMs);
  const theirRate = rateAtDefaultMemory(peer.perSecond, peer.cpuMs);
  return Math.min(ourRate / theirRate, peer.cpuMs / ours.cpuMs);
}

/** Caps a measured rate at what a handler's share of a core allows. */
function rateAtDefaultMemory(perSecond: number, cpuMs: number): number {
  return Math.min(perSecond, (1000 * coreShare(DEFAULT_MB.handler)) / cpuMs);
}
