import middy from '@middy/core';
import { afterAll, expect, test, vi } from 'vitest';
import { type HandlersHostOptions, startHandlers } from '../../../shared/host/start.ts';
import { inboxHandlerFor } from '../../../shared/lambda/functions/inbox-handler.ts';
import { withTransactionFor } from '../../../shared/lambda/functions/with-transaction.ts';
import { inboxHandler } from '../../../shared/lambda/own/index.ts';
import { readSettings } from '../../../shared/lambda/settings/environment.ts';
import { MemoryInboxStore } from '../../../shared/store-suite/memory/inbox-store.ts';
import { InboxTables } from '../../../shared/store-suite/memory/inbox-tables.ts';
import { engine } from '../../support/engine/engine.ts';
import { lambdaEngine } from '../../support/engine/lambda.ts';
import { until } from '../../support/until.ts';

const [db, otherDb] = await Promise.all([engine.createDatabase(), engine.createDatabase()]);
afterAll(() => Promise.all([db.drop(), otherDb.drop()]));

function handlerOf(messageType: string, { consumer = '', url = db.url, handle = () => {} } = {}) {
  const settings = readSettings({ RELAYBOX_DATABASE_URL: url });
  return inboxHandlerFor(lambdaEngine)({ messageType, consumer, settings }, handle);
}

/** Runs one host for each set of handlers, until every handler has polled. Returns the workers' states. */
async function runHosts(...sets: HandlersHostOptions['handlers'][]): Promise<string[]> {
  const hosts = await Promise.all(sets.map((handlers) => startHandlers({ handlers, stopOnSignals: false })));
  const states = () => hosts.flatMap((host) => host.health().workers.map(({ state }) => state));
  const settled = await until(states, (all) => !all.includes('starting'));
  await Promise.all(hosts.map((host) => host.stop()));
  return settled;
}

test('a second handler for one type does not start, also behind middy, and takes no message', async () => {
  const jobs = Array.from({ length: 20 }, (_, n) => ({
    source: 'shop',
    id: `${n}`,
    messageType: 'placed',
    payload: n,
  }));
  const settings = readSettings({ RELAYBOX_DATABASE_URL: db.url });
  await withTransactionFor(lambdaEngine)(({ inbox }) => inbox.add(jobs), { settings });
  const [mail, stock] = [vi.fn(), vi.fn()];
  const handlers = {
    mail: handlerOf('placed', { handle: mail }),
    stock: middy(handlerOf('placed', { handle: stock })) as never,
  };
  expect(await runHosts(handlers)).toEqual(['ok', 'failing']);
  expect(mail).toHaveBeenCalled();
  expect(stock).not.toHaveBeenCalled();
});

test('nor does it start on a second host of the process', async () => {
  expect(await runHosts([handlerOf('paid')], [handlerOf('paid')])).toEqual(['ok', 'failing']);
});

test('another consumer, another database, one function twice, and a restart all start', async () => {
  const twice = handlerOf('sent');
  const states = await runHosts([
    twice,
    middy(twice) as never,
    handlerOf('sent', { consumer: 'mail' }),
    handlerOf('sent', { url: otherDb.url }),
  ]);
  expect([...states, ...(await runHosts([handlerOf('sent')]))]).toEqual(Array(5).fill('ok'));
});

test('handlers on stores of your own collide only on the same store', async () => {
  const [first, second] = [new MemoryInboxStore(new InboxTables()), new MemoryInboxStore(new InboxTables())];
  const handlers = [first, second, first].map((store) =>
    inboxHandler({ store, messageType: 'own' }, () => {}),
  );
  expect(await runHosts(handlers)).toEqual(['ok', 'ok', 'failing']);
});
