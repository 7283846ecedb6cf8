/** An application with concurrency of its own: its shared code stands behind a limiter, and changes shared rows. */
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeEach, describe, expect, it } from 'vitest';
import { startHandlers } from '../../shared/host/start.ts';
import {
  closeConnections,
  type HandlerContext,
  inboxHandler,
  sqsConsumer,
  withTransaction,
} from '../../shared/lambda/postgres/index.ts';
import { readSettings } from '../../shared/lambda/settings/environment.ts';
import { sqsEvent } from '../../shared/testing/events.ts';
import { engine } from '../support/engine/engine.ts';
import { inboxRow } from '../support/inbox-rows.ts';
import { limiter } from '../support/limiter.ts';
import { until } from '../support/until.ts';

Object.assign(process.env, { POWERTOOLS_LOG_LEVEL: 'SILENT', POWERTOOLS_METRICS_DISABLED: 'true' });
const db = await engine.createDatabase();
const settings = readSettings({ RELAYBOX_DATABASE_URL: db.url });
const sql = (text: string) => withTransaction(async ({ tx }) => (await tx.query(text)).rows, { settings });

type Credit = { readonly n: number; readonly account: number; readonly cents: number };
type Tools = Pick<HandlerContext, 'tx'>;

const ACCOUNTS = 25;
const credits: Credit[] = Array.from({ length: 200 }, (_, n) => ({
  n,
  account: Math.floor(n / 8),
  cents: n + 1,
}));

beforeEach(async () => {
  await db.clear();
  await sql(`DROP TABLE IF EXISTS accounts;
    CREATE TABLE accounts AS SELECT generate_series(0, ${ACCOUNTS - 1}) AS id, 0 AS balance`);
});
afterAll(async () => {
  await closeConnections();
  await db.drop();
});

async function book({ tx }: Tools, { n, account, cents }: Credit): Promise<void> {
  const { rows } = await tx.query('SELECT balance FROM accounts WHERE id = $1 FOR UPDATE', [account]);
  await tx.query('UPDATE accounts SET balance = $2 WHERE id = $1', [account, rows[0].balance + cents]);
  await db.effects.write(tx, String(n));
}

type Handle = (credit: Credit, tools: Tools) => Promise<void>;

const options = { messageType: 'order.placed', retry: { firstSeconds: 0 }, settings };
const allProcessed = async () => (await db.count('inbox', { state: 2 })) === credits.length;
const single = (handle: Handle) =>
  inboxHandler<Credit>(options, ({ payload }, tools) => handle(payload, tools));
const ingest = () => db.inbox.ingest(credits.map((credit) => inboxRow({ payload: JSON.stringify(credit) })));

/** Each returns once every credit is handled. */
const receivers: Readonly<Record<string, (handle: Handle) => Promise<void>>> = {
  async inboxHandler(handle) {
    const handler = single(handle);
    await ingest();
    while (!(await allProcessed())) await handler({});
  },
  async 'a host'(handle) {
    await ingest();
    const host = await startHandlers({ handlers: [single(handle)], pollSeconds: 0.1, stopOnSignals: false });
    await until(allProcessed, Boolean, 50_000).finally(host.stop);
  },
  async sqsConsumer(handle) {
    const consumer = sqsConsumer<Credit>({ settings }, ({ payload }, tools) => handle(payload, tools));
    const queue = sqsEvent(credits.map((payload) => ({ messageType: 'order.placed', payload }))).Records;
    while (queue.length > 0) {
      const Records = queue.splice(0, 10);
      const failed = (await consumer({ Records })).batchItemFailures.map((each) => each.itemIdentifier);
      queue.push(...Records.filter(({ messageId }) => failed.includes(messageId)));
    }
  },
};

/** One credit in ten fails once, after its write. */
function failingOnce(): (credit: Credit) => Promise<void> {
  const failed = new Set<number>();
  return async ({ n }) => {
    if (n % 10 !== 0 || failed.has(n)) return;
    await sleep(10);
    failed.add(n);
    throw new Error('The mail service timed out');
  };
}

async function expectEachCreditOnce(): Promise<void> {
  const due = Map.groupBy(credits, ({ account }) => account);
  const balances = [...due].map(([id, all]) => ({
    id,
    balance: all.reduce((sum, { cents }) => sum + cents, 0),
  }));
  expect(await sql('SELECT id, balance FROM accounts ORDER BY id')).toEqual(balances);
  expect((await db.effects.all()).map(Number).sort((a, b) => a - b)).toEqual(credits.map(({ n }) => n));
}

describe('shared code that takes its tools', () => {
  it.each(Object.entries(receivers))('books each credit once behind a limiter, in %s', async (_, receive) => {
    const [limit, sendMail] = [limiter(), failingOnce()];
    await receive(async (payload, tools) => {
      await limit(() => book(tools, payload));
      await sendMail(payload);
    });
    await expectEachCreditOnce();
  });
});
