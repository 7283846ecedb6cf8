import { setImmediate } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { PrismaPg } from '@prisma/adapter-pg';
import pg from 'pg';
import { afterAll, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { closeConnections, prismaOn, withTransaction } from '../../../../../shared/lambda/postgres/index.ts';
import { readSettings } from '../../../../../shared/lambda/settings/environment.ts';
import { createMigratedDatabase } from '../../../../support/migrated.ts';
import { LONG_MS } from '../../../../support/patience.ts';
import { generatePrisma } from '../../../../support/prisma.ts';

/** Prisma reads each relation with a statement of its own. The table of `broken` has a type that it cannot read. */
const MODELS = `
model shops {
  id     String   @id
  broken broken[]
  aisles aisles[]
}
model broken {
  id   String @id
  shop shops  @relation(fields: [id], references: [id])
  span String
}
model aisles {
  id      String    @id
  shop    shops     @relation(fields: [id], references: [id])
  shelves shelves[]
}
model shelves {
  id    String @id
  aisle aisles @relation(fields: [id], references: [id])
}`;

const [db, generated] = await Promise.all([createMigratedDatabase(), generatePrisma(MODELS)]);
afterAll(() => closeConnections().then(() => Promise.all([db.drop(), generated.remove()])));
await db.pool.query(`
  CREATE TABLE orders (id text PRIMARY KEY);
  CREATE VIEW shops AS SELECT 'a'::text AS id;
  CREATE VIEW broken AS SELECT 'a'::text AS id, point(0, 0) AS span;
  CREATE VIEW aisles AS SELECT 'a'::text AS id;
  CREATE VIEW shelves AS SELECT 'a'::text AS id`);
beforeEach(() => db.pool.query('DELETE FROM orders'));

const settings = readSettings({ RELAYBOX_DATABASE_URL: db.url });
const orders = async () =>
  (await db.pool.query('SELECT id FROM orders ORDER BY id')).rows.map(({ id }) => id);
const create = (prisma, id: string) => prisma.orders.create({ data: { id } });
const transactionOptions = { maxWait: LONG_MS, timeout: LONG_MS };

/** Of the whole file, because a process gives each warning once. */
const warnings: string[] = [];
vi.spyOn(process, 'emitWarning').mockImplementation((warning) => void warnings.push(String(warning)));

const { Prisma, PrismaClient } = await import(`${generated.folder}/generated/client.ts`);
const optionsOf = (pool) => ({ adapter: new PrismaPg(pool), transactionOptions, errorFormat: 'minimal' });
const plain = (pool) => new PrismaClient(optionsOf(pool));

/** A service with a `newClient` of its own. */
function service(make = plain) {
  const newClient = vi.fn(make);
  const run = (work, options = {}) =>
    withTransaction(async ({ tx }) => await work(await prismaOn(newClient, tx), tx), {
      settings,
      ...options,
    });
  return { newClient, run };
}

test('one client serves transaction after transaction, also after errors and a $disconnect', async () => {
  const { newClient, run } = service();
  await run(async (prisma, tx) => {
    await create(await prismaOn(newClient, tx), 'a');
    await prisma.$disconnect();
  });
  await expect(run((prisma) => create(prisma, 'a'))).rejects.toMatchObject({ code: 'P2002' });
  await expect(run((prisma) => create(prisma, 'b').then(() => Promise.reject('no')))).rejects.toBe('no');
  await run((prisma) => prisma.$transaction([create(prisma, 'c'), create(prisma, 'd')]));
  expect(await orders()).toEqual(['a', 'c', 'd']);
  expect(newClient).toHaveBeenCalledOnce();
});

describe('with disposeExternalPool', () => {
  const disposing = (pool) =>
    new PrismaClient({ ...optionsOf(pool), adapter: new PrismaPg(pool, { disposeExternalPool: true }) });

  /** A pool that the adapter builds by itself would find the database through these. */
  beforeEach(() => {
    const { hostname, port, username, password, pathname } = new URL(db.url);
    const variables = { HOST: hostname, PORT: port, USER: username, PASSWORD: password };
    for (const [name, value] of Object.entries({ ...variables, DATABASE: pathname.slice(1) }))
      vi.stubEnv(`PG${name}`, decodeURIComponent(value));
    return () => void vi.unstubAllEnvs();
  });

  test('a client whose engine has stopped serves no later transaction', async () => {
    const engines: { stop(): Promise<void> }[] = [];
    const { newClient, run } = service((pool) => {
      const client = disposing(pool);
      engines.push(client._engine);
      return client;
    });
    // Prisma does this after a panic.
    await run(() => engines[0].stop());
    const undone = run((prisma) => create(prisma, 'undone').then(() => Promise.reject(new Error('Undo'))));
    await expect(undone).rejects.toThrow('Undo');
    await run((prisma) => create(prisma, 'kept'));
    expect(await orders()).toEqual(['kept']);
    expect(newClient).toHaveBeenCalledTimes(2);
  });

  test('a write after the stop is refused, instead of committing alone', async () => {
    const client = await db.pool.connect();
    onTestFinished(() => client.release());
    const prisma = await prismaOn(disposing, client);
    await prisma.$disconnect();
    await expect(create(prisma, 'alone')).rejects.toThrow('Remove disposeExternalPool');
    expect(await orders()).toEqual([]);
  });
});

test('bursts make a client for each connection, and not for each call', async () => {
  await closeConnections();
  onTestFinished(closeConnections);
  const { newClient, run } = service();
  for (const burst of ['a', 'b', 'c']) {
    const ids = Array.from({ length: 20 }, (_, n) => burst + n);
    await Promise.all(ids.map((id) => run((prisma) => create(prisma, id), { poolSize: 3 })));
  }
  expect(await orders()).toHaveLength(60);
  expect(newClient.mock.calls.length).toBeLessThanOrEqual(3);
});

test('only 32 clients are kept after a burst', async () => {
  await closeConnections();
  onTestFinished(closeConnections);
  const { newClient, run } = service();
  for (const made of [34, 36]) {
    const all = Promise.withResolvers<void>();
    let started = 0;
    const meet = () => (++started === 34 ? all.resolve() : all.promise);
    await Promise.all(Array.from({ length: 34 }, () => run(meet, { poolSize: 34 })));
    expect(newClient).toHaveBeenCalledTimes(made);
  }
});

test('a client does not keep its earlier transactions in memory', async () => {
  const { run } = service();
  const earlier: WeakRef<object>[] = [];
  for (const id of 'abcde') {
    await run(async (prisma, tx) => {
      earlier.push(new WeakRef(tx));
      await prisma.$transaction((inner) => create(inner, id));
    });
  }
  await setImmediate();
  setFlagsFromString('--expose-gc');
  runInNewContext('gc')();
  // Its pool was made for the first, and its last loan for the last.
  expect(earlier.slice(1, -1).filter((tx) => tx.deref())).toHaveLength(0);
});

test('the first statement can still set the isolation level', async () => {
  const level = await service().run(async (prisma) => {
    await prisma.$executeRaw`SET TRANSACTION ISOLATION LEVEL SERIALIZABLE`;
    return await prisma.$queryRaw`SHOW transaction_isolation`;
  });
  expect(level).toEqual([{ transaction_isolation: 'serializable' }]);
});

test('an extension runs once, and its $parent is the handle', async () => {
  const prefixed = {
    model: {
      orders: {
        create({ data }) {
          return create(Prisma.getExtensionContext(this).$parent, `acme/${data.id}`);
        },
      },
    },
  };
  await service().run(async (prisma) => {
    await create(prisma.$extends(prefixed), 'a');
    await prisma.$extends(prefixed).$transaction((inner) => create(inner, 'b'));
    await create(prisma.$parent.$parent, 'c');
  });
  expect(await orders()).toEqual(['acme/a', 'acme/b', 'c']);
});

test('a listener from newClient hears the queries and the errors of every transaction', async () => {
  const heard = vi.fn();
  const log = ['query', 'error'].map((level) => ({ level, emit: 'event' }));
  const { run } = service((pool) =>
    new PrismaClient({ ...optionsOf(pool), log })
      .$on('query', () => heard('query'))
      .$on('error', () => heard('error')),
  );
  await run((prisma) => create(prisma, 'a'));
  await run((prisma) => prisma.orders.findUniqueOrThrow({ where: { id: 'b' } })).catch(String);
  expect(heard.mock.calls.flat()).toEqual(['query', 'query', 'error']);
});

test('the client that newClient has kept reaches no transaction', async () => {
  const { newClient, run } = service();
  const refused = run(() => create(newClient.mock.results[0].value, 'a'));
  await expect(refused).rejects.toThrow('Use the result of prismaOn');
});

test('the statements that follow a failed request do not reach the next transaction', async () => {
  const { newClient, run } = service();
  const [held, goOn] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const { query } = pg.Client.prototype;
  const sent: string[] = [];
  // The answer about the aisles comes late.
  const spy = vi.spyOn(pg.Client.prototype, 'query').mockImplementation(function (config, ...rest) {
    const answer = query.call(this, config, ...rest);
    sent.push(config.text);
    if (!config.text?.includes('FROM "public"."aisles"')) return answer;
    return answer.finally(held.resolve).finally(() => goOn.promise);
  });
  onTestFinished(() => spy.mockRestore());
  const failed = run(async (prisma) => {
    await prisma.shops
      .findMany({ include: { broken: true, aisles: { include: { shelves: true } } } })
      .finally(() => held.promise);
  });
  await expect(failed).rejects.toThrow('point');
  await run(async (prisma) => {
    await create(prisma, 'a');
    goOn.resolve();
    await create(prisma, 'b');
  });
  expect(sent.filter((text) => text?.includes('shelves'))).toEqual([]);
  expect(newClient).toHaveBeenCalledTimes(2);
});

describe.each([
  ['a reused client', plain],
  ['a client that is not reused', (pool) => plain(pool).$extends({})],
])("Prisma's timeout does not end the process, on %s,", (_, make) => {
  const timeout = 987_654;

  /** Returns the function that fires Prisma's timer. Nothing handles a rejection of its promise. */
  function watchTimer(): () => Promise<unknown> {
    const timers = vi.spyOn(globalThis, 'setTimeout');
    onTestFinished(() => timers.mockRestore());
    return () => timers.mock.calls.find(([, ms]) => ms === timeout)[0]();
  }

  test('after the transaction was cut off', async () => {
    const fire = watchTimer();
    const cutOff = service(make).run(
      (prisma) =>
        new Promise((_, cut) => prisma.$transaction(() => new Promise(() => cut('cut off')), { timeout })),
    );
    await expect(cutOff).rejects.toBe('cut off');
    await expect(fire()).resolves.toBeUndefined();
  });

  test('if its rollback would undo another write. Nothing commits', async () => {
    const fire = watchTimer();
    let fired: unknown;
    const overlapping = service(make).run((prisma) =>
      prisma
        .$transaction(
          async () => {
            await create(prisma, 'a');
            fired = await fire().then(() => 'resolved', String);
          },
          { timeout },
        )
        .catch(String),
    );
    await expect(overlapping).rejects.toThrow('would have undone those too');
    expect([fired, await orders()]).toEqual(['resolved', []]);
  });
});

class Subclass extends PrismaClient {
  readonly #prefix = 'own/';
  place(id: string) {
    return create(this, this.#prefix + id);
  }
}
const place = {
  place(id) {
    return create(this, `own/${id}`);
  },
};

/** Adds `place`, and hides the members whose names match. */
function wrapped(client, hidden: RegExp) {
  function get(_, name) {
    const member = name === 'place' ? place.place : client[name];
    if (hidden.test(String(name))) return undefined;
    return typeof member === 'function' ? member.bind(client) : member;
  }
  return new Proxy(client, { get });
}

test('a client that cannot be copied is made for each transaction, with one warning', async () => {
  for (const make of [
    (pool) => plain(pool).$extends({ client: place }),
    (pool) => new Subclass(optionsOf(pool)),
    (pool) => wrapped(plain(pool), /^nothing$/),
    (pool) => wrapped(plain(pool), /^_/),
  ]) {
    await db.pool.query('DELETE FROM orders');
    const { newClient, run } = service(make);
    await run((prisma) => prisma.place('a'));
    await run((prisma) => prisma.place('b').then(() => Promise.reject('no'))).catch(String);
    expect([await orders(), newClient.mock.calls.length]).toEqual([['own/a'], 2]);
  }
  expect(warnings.filter((warning) => warning.includes('cannot reuse'))).toHaveLength(1);
});

test("works on a test's own client", async () => {
  const client = await db.pool.connect();
  onTestFinished(() => client.release());
  await client.query('BEGIN');
  await create(await prismaOn(plain, client), 'a');
  expect((await client.query('SELECT FROM orders')).rowCount).toBe(1);
  await client.query('ROLLBACK');
  expect(await orders()).toEqual([]);
});

test.each([
  ['a client on its own pool', () => plain(db.pool)],
  ['a client with connection settings', () => plain({ connectionString: db.url })],
  ['something else', () => ({})],
])('refuses %s', async (_, make) => {
  const refused = service(make).run((prisma) => create(prisma, 'a'));
  await expect(refused).rejects.toMatchObject({ name: 'ConfigurationError' });
  expect(await orders()).toEqual([]);
});
