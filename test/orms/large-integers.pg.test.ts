/** A sender has 64-bit ids. The handler has no schema, and stores the whole payload in a JSON column. */
import { PrismaPg } from '@prisma/adapter-pg';
import pg from 'pg';
import { DataSource, EntitySchema } from 'typeorm';
import { afterAll, beforeEach, expect, onTestFinished, test } from 'vitest';
import {
  closeConnections,
  inboxHandler,
  type PostgresTx,
  prismaOn,
  typeOrmManager,
  withTransaction,
} from '../../shared/lambda/postgres/index.ts';
import { textPayload } from '../../shared/message/text-payload.ts';
import { settingsAt } from '../support/engine/tour.ts';
import { createMigratedDatabase } from '../support/migrated.ts';
import { generatePrisma } from '../support/prisma.ts';

const db = await createMigratedDatabase();
await db.pool.query('CREATE TABLE docs (id text PRIMARY KEY, body jsonb)');
beforeEach(() => db.pool.query('DELETE FROM docs; DELETE FROM inbox_messages'));
afterAll(() => closeConnections().then(() => db.drop()));

const ID = '820982911946154508';
const settings = settingsAt(db.url);

async function handled(save: (tx: PostgresTx, body: unknown) => Promise<unknown>, options = {}) {
  const job = { messageType: 'order.placed', payload: textPayload(`{"order":{"id":${ID}}}`) };
  await withTransaction(({ inbox }) => inbox.add(job), { settings });
  const all = { ...options, settings, messageType: job.messageType, maxRetries: 0 };
  await inboxHandler(all, async ({ payload }, { tx }) => void (await save(tx, payload)))({});
  const { rows } = await db.pool.query(`SELECT (SELECT max(last_error) FROM inbox_messages) AS reason,
    (SELECT body #>> '{order,id}' FROM docs) AS id`);
  return rows[0];
}

test('Prisma 7 stores every digit', async () => {
  const { folder, remove } = await generatePrisma('model docs {\n  id String @id\n  body Json\n}');
  onTestFinished(remove);
  const { PrismaClient } = await import(`${folder}/generated/client.ts`);
  const newClient = (pool) => new PrismaClient({ adapter: new PrismaPg(pool) });
  const save = async (tx, body) => (await prismaOn(newClient, tx)).docs.create({ data: { id: 'a', body } });

  expect(await handled(save)).toEqual({ id: ID, reason: null });
});

test("TypeORM's failure names the field, and an option with which it stores every digit", async () => {
  const columns = { id: { type: 'text', primary: true }, body: { type: 'jsonb' } } as const;
  const Doc = new EntitySchema({ name: 'docs', columns });
  const source = new DataSource({ type: 'postgres', driver: pg, entities: [Doc] });
  const save = async (tx, body) => (await typeOrmManager(source, tx)).save(Doc, { id: 'a', body });

  expect(await handled(save)).toEqual({
    id: null,
    reason: expect.stringMatching(/BigInt.*payload\.order\.id.*largeIntegers: 'string'/),
  });
  expect(await handled(save, { largeIntegers: 'string' })).toMatchObject({ id: ID });
});
