/** Each ORM takes its own number of microtasks and ticks to reach `tx`. */
import middy from '@middy/core';
import { afterAll, beforeEach, describe, expect, test } from 'vitest';
import {
  closeConnections,
  type PostgresTx,
  sqsConsumer,
  transactional,
  withTransaction,
} from '../../../shared/lambda/postgres/index.ts';
import { readSettings } from '../../../shared/lambda/settings/environment.ts';
import { lambdaContext, sqsEvent } from '../../../shared/testing/events.ts';
import { allLibraries } from '../../orms/libraries/index.ts';
import { recipeOf } from '../../orms/library.ts';
import { justAfter } from '../../support/just-after.ts';
import { createMigratedDatabase } from '../../support/migrated.ts';
import type { Session } from '../../support/orms.ts';

const db = await createMigratedDatabase();
afterAll(() => closeConnections().then(db.drop));
await db.pool.query('CREATE TABLE orders (id text PRIMARY KEY)');
beforeEach(() => db.pool.query('TRUNCATE orders'));
const settings = readSettings({ RELAYBOX_DATABASE_URL: db.url, RELAYBOX_INBOX_SOURCE: 'test' });
const ignore = () => undefined;
const orders = async () => (await db.pool.query('SELECT id FROM orders ORDER BY 1')).rows.map(({ id }) => id);

const entries: Record<string, (work: (tx: PostgresTx) => Promise<void>) => Promise<unknown>> = {
  withTransaction: (work) => withTransaction(({ tx }) => work(tx), { settings }),
  'transactional()': (work) =>
    middy()
      .use(transactional({ settings }))
      .handler((_, { relaybox }) => work(relaybox.tx))({}, lambdaContext({ timeoutSeconds: 900 })),
  'a handler': (work) => sqsConsumer({ settings }, (_, { tx }) => work(tx))(sqsEvent({ payload: {} })),
};

const forgotten: Record<string, (session: Session) => Promise<unknown>> = {
  writes: async ({ insert }) => await insert('late'),
  'writes in a transaction': ({ transaction }) => transaction(async ({ insert }) => await insert('late')),
  async 'looks, and then writes'({ run, insert }) {
    await run('SELECT id FROM orders');
    await insert('late');
  },
};

describe.each(await allLibraries())('$name', async (library) => {
  const { name } = library;
  const onTx = await recipeOf(library);

  describe.each(Object.entries(entries))('in %s', (_, enter) => {
    const leaveBehind = (use: (session: Session, orm) => Promise<unknown>) =>
      enter(async (tx) => {
        const orm = await onTx(tx, async (orm) => orm);
        const session = library.session(orm);
        await session.insert('awaited');
        use(session, orm).catch(ignore);
      });

    test.each(Object.entries(forgotten))('a forgotten function that %s commits nothing', async (_, use) => {
      await leaveBehind(use).catch(ignore);
      expect(await orders()).toEqual([]);
    });

    test.runIf(name === 'Prisma 7')('a write after a forgotten findUnique commits nothing', async () => {
      const find = (prisma) => justAfter(() => prisma.orders.findUnique({ where: { id: 'late' } }));
      await leaveBehind(({ insert }, prisma) => find(prisma).then(() => insert('late'))).catch(ignore);
      expect(await orders()).toEqual([]);
    });

    test('a late read lets the work commit', async () => {
      await leaveBehind(({ run }) => justAfter(() => run('SELECT id FROM orders')));
      expect(await orders()).toEqual(['awaited']);
    });

    // Their statements reach `tx` at once, so they are still running at the return.
    test.skipIf(['Drizzle', 'TypeORM'].includes(name))('an abandoned read lets the work commit', async () => {
      await leaveBehind(async ({ run }) => await run('SELECT id FROM orders'));
      expect(await orders()).toEqual(['awaited']);
    });
  });
});
