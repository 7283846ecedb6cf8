import { afterAll, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { inboxHandlerFor } from '../../../../shared/lambda/functions/inbox-handler.ts';
import { withTransactionFor } from '../../../../shared/lambda/functions/with-transaction.ts';
import { closeConnections } from '../../../../shared/lambda/runtime/connections.ts';
import { readSettings } from '../../../../shared/lambda/settings/environment.ts';
import { engine } from '../../../support/engine/engine.ts';
import { lambdaEngine } from '../../../support/engine/lambda.ts';
import { inboxRow } from '../../../support/inbox-rows.ts';
import { until } from '../../../support/until.ts';

const db = await engine.createDatabase();
const settings = readSettings({ RELAYBOX_DATABASE_URL: db.url });
const withTransaction = withTransactionFor(lambdaEngine);
vi.stubEnv('POWERTOOLS_LOG_LEVEL', 'SILENT');
beforeEach(() => db.clear());
afterAll(() => closeConnections().then(() => db.drop()));

const credit = (key: string) => ({
  source: 'shop',
  id: key,
  messageType: 'credit',
  payload: 1,
  partitionKey: key,
});

it("two handlers that add to each other's keys do not deadlock", async () => {
  await db.inbox.ingest(['a', 'b'].map((partitionKey) => inboxRow({ partitionKey })));
  let [calls, added] = [0, 0];
  const handler = inboxHandlerFor(lambdaEngine)(
    { messageType: 'order.placed', settings },
    async ({ partitionKey }, { inbox }) => {
      calls++;
      await inbox.add(credit(partitionKey === 'a' ? 'b' : 'a'));
      added++;
      // The other handler has added too, or it waits for this one.
      await until(db.waiting, (waiting) => added >= 2 || waiting > 0);
    },
  );
  expect(await handler({}, { getRemainingTimeInMillis: () => 60_000 })).toMatchObject({ handled: 2 });
  expect(calls).toBe(2);
});

it.each([
  ['inbox', ({ inbox }, keys) => inbox.add(keys.map((key, n) => ({ ...credit(key), id: `${key} ${n}` })))],
  [
    'outbox',
    ({ outbox }, keys) =>
      outbox.add(
        keys.map((partitionKey) => ({ destination: 'd', messageType: 't', payload: 1, partitionKey })),
      ),
  ],
])('an add to the %s locks the keys of all its round trips before it writes', async (box, add) => {
  const options = { settings, serializeKeys: true };
  const [locked, end] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  onTestFinished(() => end.resolve());
  const holder = withTransaction(async (tools) => {
    await add(tools, ['last']);
    locked.resolve();
    await end.promise;
  }, options);
  await locked.promise;
  const sequenceOf = async () => Number((await db.rows(box as 'inbox')).at(-1)?.sequence);

  const long = withTransaction((tools) => add(tools, [...Array(1_000).fill('first'), 'last']), options);
  await until(db.waiting, (waiting) => waiting === 1);
  // If the long add had written its first thousand, this one would get a number behind them.
  await withTransaction((tools) => add(tools, ['other']), options);
  const other = await sequenceOf();
  end.resolve();
  await Promise.all([holder, long]);

  expect((await sequenceOf()) - other).toBeGreaterThan(1_000);
});
