import { afterAll, afterEach, beforeEach, expect, it, onTestFinished } from 'vitest';
import { closeConnections } from '../../../../shared/lambda/runtime/connections.ts';
import { engine } from '../../../support/engine/engine.ts';
import { failedColumns } from '../../../support/engine/operations.ts';
import { tcpProxy } from '../../../support/tcp-proxy.ts';
import { Pager } from './pager.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());
beforeEach(() => db.clear());
afterEach(closeConnections);

const run = (postgres: string) => db.sql({ postgres, sqlserver: '' });

it('an outage is a cause of its own beside a Failed message, which does not end with it', async () => {
  const proxy = await tcpProxy(db.url);
  onTestFinished(proxy.close);
  const pager = new Pager(proxy.url);
  await db.insert('outbox', failedColumns());
  expect(await pager.cycles()).toMatchObject([{ alarm: 'FailureCause' }]);

  proxy.down();
  expect(await pager.cycles(3)).toEqual([
    {
      alarm: 'DatabaseCause',
      cause: expect.stringMatching(/^The database (cannot be reached|fails)/),
      run: 'relaybox doctor --function Maintain',
    },
  ]);
  expect([pager.on.length, pager.plain('DatabaseCause'), pager.plain('DatabaseOutage')]).toEqual([2, 1, 2]);

  proxy.heal();
  expect(await pager.cycles(12)).toEqual([]);
  expect([pager.on, pager.plain('DatabaseCause')]).toMatchObject([[{ alarm: 'FailureCause' }], 0]);
});

it('a database that comes and goes is one cause, and a failover ends at once', async () => {
  const proxy = await tcpProxy(db.url);
  onTestFinished(proxy.close);
  const pager = new Pager(proxy.url);
  const outage = async (down: number, up: number) => {
    proxy.down();
    const told = await pager.cycles(down);
    proxy.heal();
    return [told.length + (await pager.cycles(up)).length, pager.plain('DatabaseCause')];
  };
  expect((await outage(2, 6))[1]).toBe(0);
  expect([await outage(3, 8), await outage(1, 8), await outage(3, 11)]).toEqual([
    [1, 1],
    [0, 1],
    [0, 0],
  ]);
});

it('a database that only answers reads is noticed without any traffic', async () => {
  const alter = `ALTER DATABASE "${new URL(db.url).pathname.slice(1)}"`;
  await run(`${alter} SET default_transaction_read_only = on`);
  onTestFinished(async () => void (await run(`BEGIN READ WRITE; ${alter} RESET ALL; COMMIT`)));
  expect(await new Pager(db.url).cycles()).toMatchObject([{ cause: 'The database is read-only.' }]);
});

it('a refused login is named without the login', async () => {
  const url = Object.assign(new URL(db.url), { username: 'jane' });
  expect(await new Pager(url.href).cycles()).toMatchObject([
    { cause: 'The database refuses the login or its password.' },
  ]);
});

it('a missing table is named as such', async () => {
  await run(`ALTER TABLE ${db.tables.keys} RENAME TO gone`);
  onTestFinished(async () => void (await run('ALTER TABLE gone RENAME TO inbox_keys')));
  expect(await new Pager(db.url).cycles()).toMatchObject([
    { cause: "Relaybox's schema or grants are incomplete." },
  ]);
});

it('a memory that cannot be read is replaced, and maintenance goes on', async () => {
  const pager = new Pager(db.url);
  await db.insert('outbox', failedColumns());
  await pager.cycles();
  await run(`UPDATE ${db.tables.lanes} SET last_error = '{"clock":' WHERE destination LIKE '(causes)%'`);
  expect(await pager.cycles(2)).toEqual([]);
  expect([pager.on.length, pager.plain('DatabaseCause')]).toEqual([1, 0]);
});
