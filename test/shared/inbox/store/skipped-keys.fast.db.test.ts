import { afterAll, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { Deadline } from '../../../../shared/core/deadline.ts';
import { Rejected } from '../../../../shared/core/errors.ts';
import type { FullInboxStore } from '../../../../shared/inbox/store/store.ts';
import { inboxHandlerFor } from '../../../../shared/lambda/functions/inbox-handler.ts';
import { closeConnections } from '../../../../shared/lambda/runtime/connections.ts';
import { readSettings } from '../../../../shared/lambda/settings/environment.ts';
import { engine } from '../../../support/engine/engine.ts';
import { handlingOn } from '../../../support/engine/handling.ts';
import { lambdaEngine } from '../../../support/engine/lambda.ts';
import type { TestTx } from '../../../support/engine/test-engine.ts';
import { claimRequest, inboxRow, limits } from '../../../support/inbox-rows.ts';
import { until } from '../../../support/until.ts';

Object.assign(process.env, { POWERTOOLS_LOG_LEVEL: 'SILENT', POWERTOOLS_METRICS_DISABLED: 'true' });
const db = await engine.createDatabase();
const { handlerOf } = handlingOn(db);
afterAll(() => db.drop());
beforeEach(() => db.clear());

const keyed = (id: string, messageType = 'order.placed') =>
  inboxRow({ externalMessageId: id, partitionKey: id.slice(0, 1), messageType });
/** On SQL Server, a plain read would wait for the row that the open request has added. */
const committedIn = (state: number) =>
  db.sql({
    postgres: `SELECT id FROM ${db.tables.inbox} WHERE state = ${state}`,
    sqlserver: `SELECT [Id] FROM ${db.tables.inbox} WITH (READPAST, READCOMMITTEDLOCK, ROWLOCK) WHERE [State] = ${state}`,
  });
const reaches = (state: number, count = 1) =>
  until(
    () => committedIn(state),
    (found) => found.length === count,
  );
const oneWaits = () => until(db.waiting, (waiting) => waiting === 1);

async function claimed(store: FullInboxStore<TestTx>, messageType = 'order.paid'): Promise<string[]> {
  const { messages } = await store.claim(claimRequest({ messageType }));
  return messages.map(({ externalMessageId }) => externalMessageId);
}

/** A request of the application. Its `add` puts `a9` in key a, which then stays locked until its `commit`. */
async function request() {
  const transaction = await db.inbox.begin(limits);
  onTestFinished(() => transaction.destroy());
  return {
    add: async () => void (await db.inbox.add(transaction, [keyed('a9', 'order.paid')])),
    addAll: (ids: string[]) =>
      db.inbox.add(
        transaction,
        ids.map((id) => keyed(id, 'order.paid')),
      ),
    commit: () => transaction.commit(),
  };
}

describe("a handler's add to its own key", () => {
  const start = (handler: (add: (id: string) => Promise<unknown>) => Promise<unknown>) => {
    const settings = readSettings({ RELAYBOX_DATABASE_URL: db.url });
    onTestFinished(closeConnections);
    const message = (id: string) => {
      const { source, partitionKey } = keyed(id);
      return { source, id, partitionKey, messageType: 'order.paid', payload: 1 };
    };
    return inboxHandlerFor(lambdaEngine)({ messageType: 'order.placed', settings }, async (_, { inbox }) => {
      await handler((id) => inbox.add(message(id)));
    })({});
  };

  beforeEach(async () => void (await db.inbox.ingest([keyed('a1')])));

  test('waits for a request that does not wait for the handler, so that the two take turns', async () => {
    const { add, commit } = await request();
    const run = start(async (own) => {
      await own('b1');
      await add();
      await own('a2');
    });
    await oneWaits();
    expect(await committedIn(2)).toEqual([]);
    await commit();
    expect(await run).toMatchObject({ handled: 1 });
  });

  test.runIf(engine.name === 'postgres')(
    'passes a request that waits for the handler behind another',
    async () => {
      const [ahead, holder] = [await request(), await request()];
      const requests: Promise<void>[] = [];
      const run = start(async (own) => {
        await own('b1');
        requests.push(ahead.addAll(['b2']).then(ahead.commit));
        await oneWaits();
        requests.push(holder.addAll(['a3', 'b3']).then(holder.commit));
        await until(db.waiting, (waiting) => waiting === 2);
        await own('a2');
      });
      expect(await run).toMatchObject({ handled: 1, retried: 0 });
      await Promise.all(requests);
      expect(requests).toHaveLength(2);
      expect((await claimed(db.inbox)).toSorted()).toEqual(['a2', 'b1']);
    },
  );
});

describe('a mark that finds its key locked', () => {
  test.each([
    ['a message', ['a1'], {}],
    ['a batch', ['a1', 'a2'], { batched: true }],
  ])('commits %s, and wakes the next type once the key is free', async (_, ids, options) => {
    await db.inbox.ingest(ids.map((id) => keyed(id)));
    const [{ add, commit }, wake] = [await request(), vi.fn(async () => {})];
    const run = handlerOf(db.instance().inbox)(add, { ...options, wake });
    await reaches(2, ids.length);
    await commit();

    expect(await run).toMatchObject({ handled: ids.length, retried: 0, lost: 0 });
    expect(wake.mock.calls).toEqual([[['order.paid']]]);
    expect(await claimed(db.inbox)).toEqual(['a9']);
  });

  test('commits through a store that gives its handlers a transaction of its own', async () => {
    await db.inbox.ingest([keyed('a1')]);
    const [{ add, commit }, { inbox }] = [await request(), db.instance()];
    const store = {
      ...inbox,
      async begin(given) {
        const inner = await inbox.begin(given);
        const [rollback, destroy] = [() => inner.rollback(), () => inner.destroy()];
        return {
          inner,
          tx: inner.tx,
          executor: inner.executor,
          commit: () => inner.commit(),
          rollback,
          destroy,
        };
      },
      commitProcessed: ({ inner }, ...rest) => inbox.commitProcessed?.(inner, ...rest),
    };
    const run = handlerOf(store)(add);
    await reaches(2);
    await commit();
    expect(await run).toMatchObject({ handled: 1, retried: 0, lost: 0 });
  });

  test('commits onFailed, and wakes the next type once the key is free', async () => {
    await db.inbox.ingest([keyed('a1')]);
    const [{ add, commit }, wake] = [await request(), vi.fn(async () => {})];
    const options = { onFailed: () => add, onFailedKey: 'skip', wake };
    const run = handlerOf(db.instance().inbox)(() => Promise.reject(new Rejected('No')), options);
    await reaches(3);
    await commit();

    expect(await run).toMatchObject({ failed: 1, lost: 0 });
    expect(wake.mock.calls).toEqual([[['order.paid']]]);
    expect(await claimed(db.inbox)).toEqual(['a9']);
  });

  test('commits also in a store that wraps a built-in one, and marks each message by itself', async () => {
    await db.inbox.ingest([keyed('a1'), keyed('a2')]);
    const { add, commit } = await request();
    const run = handlerOf({ ...db.instance().inbox, commitProcessed: undefined })(add, { batched: true });
    await reaches(2, 2);
    await commit();

    expect(await run).toMatchObject({ handled: 2 });
    expect(await claimed(db.inbox)).toEqual(['a9']);
  });

  test('moves the other keys of its batch on with the commit', async () => {
    await db.inbox.ingest([keyed('a1'), keyed('b1'), keyed('b2', 'order.paid')]);
    const { add, commit } = await request();
    const run = handlerOf(db.instance().inbox)(add, { batched: true });
    await reaches(2, 2);

    expect(await claimed(db.inbox)).toEqual(['b2']);
    await commit();
    await run;
  });

  test('does not miss a message that commits while the mark is under way', async () => {
    await db.inbox.ingest([keyed('a1')]);
    const { add, commit } = await request();
    const held = Promise.withResolvers<{ release(): Promise<void> }>();
    const run = handlerOf(db.instance().inbox)(async () => {
      await add();
      held.resolve(await db.hold('inbox', { external_message_id: 'a1' }));
    });
    const row = await held.promise;
    await oneWaits();
    await commit();
    await row.release();

    expect(await run).toMatchObject({ handled: 1 });
    expect(await claimed(db.inbox)).toEqual(['a9']);
  });

  test("keeps waiting past a worker's lock timeout, since another process could not give the key back", async () => {
    await db.inbox.ingest([keyed('a1')]);
    const [{ add, commit }, store] = [await request(), db.instance().inbox];
    const run = handlerOf(store)(add, { deadline: Deadline.in(100_000) });
    await reaches(2);
    // The store asks for an early wake from the moment that it owes the key.
    const seconds = () => store.secondsToNextDue(claimRequest());
    await until(seconds, (left) => Number(left) <= 1);
    await oneWaits();
    await commit();
    await run;

    expect(await seconds()).toBeUndefined();
    expect(await claimed(db.inbox)).toEqual(['a9']);
  });

  test("stops waiting at a shutdown, and leaves the key to its process's next claim", async () => {
    await db.inbox.ingest([keyed('a1')]);
    const [{ add, commit }, store, shutdown] = [await request(), db.instance().inbox, new AbortController()];
    const run = handlerOf(store)(add, { signal: shutdown.signal, deadline: Deadline.in(100_000) });
    await reaches(2);
    shutdown.abort();
    expect(await run).toMatchObject({ handled: 1 });
    await commit();

    expect(await claimed(db.inbox)).toEqual([]);
    expect(await claimed(store)).toEqual(['a9']);
  });

  test('waits for it if no worker will give it back', async () => {
    await db.inbox.ingest([keyed('a1')]);
    const { messages } = await db.inbox.claim(claimRequest());
    const { add, commit } = await request();
    await add();
    const marked = db.inbox.commitProcessed?.(await db.inbox.begin(limits), messages);
    await oneWaits();
    await commit();

    expect(await marked).toEqual({ nextTypes: ['order.paid'] });
  });
});
