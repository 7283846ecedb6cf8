import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';
import { compileFunction } from 'node:vm';
import { build } from 'esbuild';
import pg from 'pg';
import type { Route } from '../../../scripts/cost/counts.ts';
import { defaults } from '../../../shared/core/defaults.ts';
import { checkEffects, createEffects, type Numbered, statementPerMessage } from '../contenders/effects.ts';
import { DEFAULT_INSTANCES } from '../lambda.ts';
import { payload, upTo } from '../scenario.ts';
import { TABLES_BY_HAND } from './by-hand.ts';
import { VirtualClock } from './clock.ts';
import { Cloud, Tally } from './cloud.ts';
import { environment } from './environment.ts';
import type { functions } from './functions.ts';
import type { Order, Shop } from './shop.ts';
import { Wire } from './wire.ts';

/** No call reaches it, because the cloud answers them all. */
const ENDPOINT = 'http://127.0.0.1:9';

/** The handler function. What is left out has the construct's default. */
interface HandlerSetup {
  readonly types?: number;
  readonly maxConcurrency?: number;
  readonly parallelism?: number;
  /** How long it waits for each message, as for a call to another service. */
  readonly handlerMs?: number;
}

/** Deploys a route on a database with Relaybox's tables. It takes over the thread, so it needs one of its own. */
export async function deploy(url: string, route: Route, handler: HandlerSetup = {}) {
  const {
    types = 1,
    maxConcurrency = DEFAULT_INSTANCES.handler,
    parallelism = defaults.parallelism,
    handlerMs,
  } = handler;
  const messageTypes = upTo(types).map((n) => `order.step${n}`);
  Object.assign(process.env, environment(url, route, messageTypes, ENDPOINT), {
    RELAYBOX_MAX_CONCURRENCY: String(maxConcurrency),
    RELAYBOX_HANDLER_PARALLELISM: String(parallelism),
  });
  const load = await compileFunctions();
  const admin = new pg.Client(url);
  await admin.connect();
  // The disk's time is not on the virtual clock, so waiting for it would only make the run longer.
  await admin.query(`ALTER DATABASE ${admin.database} SET synchronous_commit = off`);
  await createEffects(admin);
  await admin.query(`CREATE TABLE orders (n integer); ${TABLES_BY_HAND}`);

  const clock = new VirtualClock();
  const committedAt: number[] = [];
  const latencies: number[] = [];
  const shop: Shop = {
    route,
    messageTypes,
    placeOrder: (tx, { payload }) => tx.query('INSERT INTO orders VALUES ($1)', [payload.n]),
    committing({ payload }) {
      committedAt[payload.n] = clock.now;
    },
    async handle(tx, payload) {
      const { n } = payload as Numbered;
      if (handlerMs) await clock.sleep(handlerMs);
      await statementPerMessage((text, values) => tx.query(text, values), [n]);
      latencies.push(clock.now - (committedAt[n] ?? Number.NaN));
    },
  };
  clock.install();
  const wire = new Wire(clock, admin);
  const cloud = new Cloud(clock, (name) => load()[name](shop), maxConcurrency);
  const placed: number[] = [];
  let orders = 0;

  /** The message types take turns. */
  function nextOrder(): Order {
    const n = orders++;
    placed.push(n);
    return { messageType: `order.step${n % types}`, payload: { ...payload, n } };
  }

  /** Invokes the producer with the next order. */
  function placeOrder(): Promise<void> {
    return cloud.invoke('producer', nextOrder());
  }

  /** Adds orders to the inbox in one transaction, which sends one wake. */
  function importOrders(count: number): Promise<void> {
    return cloud.invoke('importer', { orders: upTo(count).map(nextOrder) });
  }

  /** Runs `work` after each of these times, and lets everything come to rest. Each order must take effect once. */
  async function observe(timesMs: readonly number[], work: () => Promise<void>) {
    const tally = new Tally();
    cloud.tally = tally;
    wire.trips = 0;
    for (const ms of timesMs) cloud.later(ms, work);
    while (cloud.busy) {
      clock.step();
      await wire.quiet();
      if (cloud.errors.length > 0) throw cloud.errors[0];
    }
    await checkEffects(admin, placed.splice(0));
    return { ...tally, roundTrips: wire.trips, latencies: latencies.splice(0) };
  }

  return { admin, cloud, wire, placeOrder, importOrders, observe };
}

/** Returns a function that loads another copy of `functions.ts` and of Relaybox. The copies share the npm packages. */
async function compileFunctions(): Promise<() => typeof functions> {
  const { outputFiles } = await build({
    entryPoints: [fileURLToPath(new URL('functions.ts', import.meta.url))],
    bundle: true,
    packages: 'external',
    platform: 'node',
    format: 'cjs',
    // An import that reads a file would still be under way when the clock moves.
    supported: { 'dynamic-import': false },
    define: {
      'import.meta.url': 'undefined',
      'import.meta.dirname': 'undefined',
      __dirname: JSON.stringify(SCHEMA_FOLDER),
    },
    write: false,
  });
  const run = compileFunction(outputFiles[0]?.text ?? '', ['module', 'require']);
  return () => {
    const module = { exports: {} as { functions: typeof functions } };
    run(module, createRequire(import.meta.url));
    return module.exports.functions;
  };
}

/** The maintain function looks for the migrations beside its code. */
const SCHEMA_FOLDER = fileURLToPath(new URL('../../../shared/engines/postgres/schema', import.meta.url));
