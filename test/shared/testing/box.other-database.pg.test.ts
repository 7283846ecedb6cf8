import middy from '@middy/core';
import { afterAll, afterEach, beforeEach, expect, inject, onTestFinished, test, vi } from 'vitest';
import { startHandlers, startIngest, startMaintain, startRelay } from '../../../shared/host/postgres.ts';
import {
  closeConnections,
  inboxHandler,
  sqsConsumer,
  type Tools,
  transactional,
  withTransaction,
} from '../../../shared/lambda/postgres/index.ts';
import { readSettings } from '../../../shared/lambda/settings/environment.ts';
import { lambdaContext, sqsEvent, testRelaybox } from '../../../shared/testing/index.ts';
import { createMigratedDatabase } from '../../support/migrated.ts';
import { until } from '../../support/until.ts';

const LEDGER = 'CREATE TABLE ledger (n int)';
const own = await createMigratedDatabase();
await own.pool.query(LEDGER);
afterAll(() => closeConnections().then(own.drop));
beforeEach(async () => {
  await own.pool.query('TRUNCATE ledger');
  vi.stubEnv('RELAYBOX_DATABASE_URL', own.url);
});
afterEach(() => void vi.unstubAllEnvs());

async function openBox() {
  const box = await testRelaybox({ url: inject('postgresUrl'), migrations: LEDGER });
  onTestFinished(() => box.close());
  return box;
}

const write = async ({ tx }: Pick<Tools, 'tx'>) => void (await tx.query('INSERT INTO ledger VALUES (1)'));
const ownRows = async () => (await own.pool.query('TABLE ledger')).rowCount;
const behindMiddy = middy()
  .use(transactional())
  .handler((_, { relaybox }) => write(relaybox));
const consumer = sqsConsumer({ source: 'shop' }, (_, tools) => write(tools));
const handler = inboxHandler({ messageType: 'due' }, (_, tools) => write(tools));

test.each(
  Object.entries({
    withTransaction: () => withTransaction(write),
    'transactional()': () => behindMiddy({}, lambdaContext()),
    sqsConsumer: () => consumer(sqsEvent({ messageType: 'due', payload: {} }), lambdaContext()),
  }),
)("%s refuses the environment's database only while a box is open", async (_, call) => {
  await call();
  const box = await openBox();
  await expect(call()).rejects.toThrow('box.context()');
  expect(await ownRows()).toBe(1);
  await box.close();
  await call();
  expect(await ownRows()).toBe(2);
});

test('a handler and the hosts refuse it too', async () => {
  await openBox();
  const queue = { queueUrl: 'http://127.0.0.1:9/queue', source: 'shop' };
  for (const start of [
    () => handler({}),
    () => startRelay({}),
    () => startMaintain({}),
    () => startIngest(queue),
  ])
    await expect(start()).rejects.toThrow('box.url');
});

test('a call with its own settings uses its database', async () => {
  await openBox();
  await withTransaction(write, { settings: readSettings({ RELAYBOX_DATABASE_URL: own.url }) });
  expect(await ownRows()).toBe(1);
});

test('after a refusal, a producer and a host work once the variable names a box', async () => {
  const [, box] = [await openBox(), await openBox()];
  await expect(withTransaction(write)).rejects.toThrow('box.url');
  vi.stubEnv('RELAYBOX_DATABASE_URL', box.url);
  await withTransaction(({ inbox }) =>
    inbox.add({ source: 'shop', id: '1', messageType: 'due', payload: {} }),
  );
  const host = await startHandlers({ handlers: [handler], stopOnSignals: false });
  await until(
    () => box.query('TABLE ledger'),
    (rows) => rows.length === 1,
  ).finally(host.stop);
  expect(await ownRows()).toBe(0);
});
