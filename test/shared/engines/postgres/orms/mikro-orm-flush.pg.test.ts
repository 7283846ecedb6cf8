import middy from '@middy/core';
import { defineEntity, MikroORM, p } from '@mikro-orm/postgresql';
import { afterAll, beforeEach, describe, expect, inject, test, vi } from 'vitest';
import { Rejected } from '../../../../../shared/index.ts';
import {
  inboxBatchHandler,
  inboxHandler,
  mikroOrmManager,
  sqsConsumer,
  transactional,
  withTransaction,
} from '../../../../../shared/lambda/postgres/index.ts';
import { testRelaybox } from '../../../../../shared/testing/index.ts';
import { justAfter } from '../../../../support/just-after.ts';

const box = await testRelaybox({
  url: inject('postgresUrl'),
  migrations: 'CREATE TABLE shop (id text PRIMARY KEY, name text UNIQUE)',
});
afterAll(() => box.close());
beforeEach(async () => {
  await box.reset();
  await box.query("TRUNCATE shop; INSERT INTO shop VALUES ('old', 'old')");
});

const Shop = defineEntity({ name: 'Shop', properties: { id: p.text().primary(), name: p.text() } });
const orm = new MikroORM({ entities: [Shop], dbName: 'unused' });
const beforeFlush = vi.fn();
orm.em.getEventManager().registerSubscriber({ beforeFlush });

const create = (em, id: string, name = id) => void em.create(Shop, { id, name });
const names = async () => (await box.query('SELECT name FROM shop ORDER BY 1')).map(({ name }) => name);
const ignore = () => undefined;

const withMessage =
  (work) =>
  async ({ tx, outbox }) => {
    await outbox.add({ destination: 'shops', messageType: 'opened', payload: {} });
    await work(await mikroOrmManager(orm, tx), tx);
  };
const produce = (work) => withTransaction(withMessage(work), { context: box.context() });
const asHandler = (work) => (_, tools) => withMessage(work)(tools);
const deliver = (handler) => box.deliver(handler, 'due', {});

describe.each(
  Object.entries({
    withTransaction: produce,
    'transactional()': (work) =>
      middy()
        .use(transactional())
        .handler((_, { relaybox }) => withMessage(work)(relaybox))({}, box.context()),
    'a handler': (work) => deliver(inboxHandler({ messageType: 'due' }, asHandler(work))),
    'a batch': (work) => deliver(inboxBatchHandler({ messageType: 'due' }, asHandler(work))),
    'a consumer': (work) => deliver(sqsConsumer({}, asHandler(work))),
    onFailed: (work) =>
      deliver(
        inboxHandler({ messageType: 'due', onFailed: asHandler(work) }, () =>
          Promise.reject(new Rejected('no')),
        ),
      ),
  }),
)('in %s', (_, run) => {
  test('unflushed changes of a manager and its forks commit with the message', async () => {
    await run(async (em) => {
      create(em, 'a');
      create(em.fork().fork(), 'b');
      (await em.fork().findOne(Shop, 'old')).name = 'renamed';
    });
    expect(await names()).toEqual(['a', 'b', 'renamed']);
    expect(await box.added()).toHaveLength(1);
  });

  test('a forgotten function that looks, and then creates an entity, commits it', async () => {
    await run((em) => void justAfter(() => em.findOne(Shop, 'a').then(() => create(em, 'a'))).catch(ignore));
    expect(await names()).toEqual(['a', 'old']);
  });

  test('a flush that fails commits nothing', async () => {
    await run((em) => {
      create(em, 'a');
      create(em.fork(), 'b', 'old');
    }).catch(ignore);
    expect([await names(), await box.added()]).toEqual([['old'], []]);
  });

  test('nothing is flushed before a rollback', async () => {
    beforeFlush.mockClear();
    await run((em) => {
      create(em, 'a');
      throw new Error('no');
    }).catch(ignore);
    expect(beforeFlush).not.toHaveBeenCalled();
  });
});

test('a flush can be the first use of the transaction', async () => {
  await withTransaction(async ({ tx }) => create(await mikroOrmManager(orm, tx), 'a'), {
    context: box.context(),
  });
  expect(await names()).toEqual(['a', 'old']);
});

test('a transaction that cannot commit any more is not flushed', async () => {
  beforeFlush.mockClear();
  const work = (em, tx) => tx.query('BEGIN').then(() => create(em, 'a'));
  await expect(produce(work)).rejects.toThrow('still open');
  expect(beforeFlush).not.toHaveBeenCalled();
});

test('what a nested transaction has rolled back stays undone', async () => {
  await produce(async (em) => {
    await em
      .transactional((inner) => {
        create(inner, 'undone');
        create(inner.fork(), 'undone too');
        throw new Error('no');
      })
      .catch(ignore);
    await em.transactional((inner) => {
      create(inner, 'a');
      create(inner.fork(), 'b');
    });
  });
  expect(await names()).toEqual(['a', 'b', 'old']);
});

describe("a change to the manager's entity in a nested transaction that rolls back", () => {
  async function renameAndFail(em) {
    const shop = await em.findOne(Shop, 'old');
    await em
      .transactional(() => {
        shop.name = 'undone';
        throw new Error('no');
      })
      .catch(ignore);
  }

  test('is not flushed', async () => {
    await produce(renameAndFail);
    expect([await names(), (await box.added()).length]).toEqual([['old'], 1]);
  });

  test('is refused beside another change, unless the manager was cleared in between', async () => {
    await expect(produce((em) => renameAndFail(em).then(() => create(em, 'a')))).rejects.toThrow(
      'em.clear()',
    );
    expect(await box.added()).toEqual([]);
    await produce(async (em) => {
      await renameAndFail(em);
      em.clear();
      create(em, 'a');
    });
    expect(await names()).toEqual(['a', 'old']);
  });
});

test('clear discards changes, and the manager is flushed after its next use', async () => {
  await produce((em) => {
    create(em, 'discarded');
    em.clear();
    create(em, 'a');
  });
  expect(await names()).toEqual(['a', 'old']);
});

test('a flush whose error was caught is not repeated', async () => {
  await produce(async (em) => {
    create(em, 'taken', 'old');
    await em.flush().catch(ignore);
  });
  expect([await names(), (await box.added()).length]).toEqual([['old'], 1]);
});

test('a change after a failed flush is not dropped in silence', async () => {
  const work = async (em) => {
    create(em, 'taken', 'old');
    await em.flush().catch(ignore);
    create(em, 'a');
  };
  await expect(produce(work)).rejects.toThrow('duplicate key');
  expect(await box.added()).toEqual([]);
});

test.each([
  ['a fork', (em, shop) => em.fork().remove(shop).flush()],
  ['a nested transaction', (em, shop) => em.transactional((inner) => void inner.remove(shop))],
  ['the manager, unflushed beside a copy', (em, shop) => em.fork({ clear: false }) && em.remove(shop)],
])('a row that %s deletes does not come back', async (_, remove) => {
  await produce(async (em) => remove(em, await em.findOne(Shop, 'old')));
  expect(await names()).toEqual([]);
});

test('the forks of a stream are not kept', async () => {
  await box.query('INSERT INTO shop SELECT n, n FROM generate_series(1, 20) n');
  beforeFlush.mockClear();
  await produce((em) => Array.fromAsync(em.stream(Shop)));
  expect(beforeFlush).toHaveBeenCalledTimes(1);
});

describe.each(
  Object.entries({
    'em.rollback()': async (em, _tx, work) => {
      await em.begin();
      await work(em);
      await em.rollback();
    },
    'a ROLLBACK on tx': async (em, tx, work) => {
      await tx.query('BEGIN');
      await work(em);
      await tx.query('ROLLBACK');
    },
    'a ROLLBACK around a new manager': async (_em, tx, work) => {
      await tx.query('SAVEPOINT a');
      await work(await mikroOrmManager(orm, tx));
      await tx.query('ROLLBACK TO a');
    },
  }),
)('after %s', (_, undone) => {
  test.each(
    Object.entries({
      'a new entity': (em) => create(em, 'a'),
      'a change': async (em) => Object.assign(await em.findOne(Shop, 'old'), { name: 'renamed' }),
    }),
  )('%s is not flushed, and the rest commits', async (_, work) => {
    await produce(async (em, tx) => {
      create(em.fork(), 'kept');
      await undone(em, tx, work);
    });
    expect(await names()).toEqual(['kept', 'old']);
  });
});

test("a change to the manager's entity in a fork's failed transaction is not flushed", async () => {
  await produce(async (em) => {
    const shop = await em.findOne(Shop, 'old');
    const failing = async () => {
      shop.name = 'renamed';
      throw new Error('declined');
    };
    await em.fork({ clear: false }).transactional(failing).catch(ignore);
  });
  expect(await names()).toEqual(['old']);
});
