/** No RDS Proxy runs here. These tests hold what Relaybox sends against AWS's list of the statements that pin a session. */
import pg from 'pg';
import { afterAll, expect, test, vi } from 'vitest';
import { connect } from '../../../../../shared/engines/postgres/driver/connections.ts';
import { inboxHandler } from '../../../../../shared/lambda/postgres/index.ts';
import { closeConnections } from '../../../../../shared/lambda/runtime/connections.ts';
import { postgres } from '../../../../support/engine/postgres.ts';
import { settingsAt, tour } from '../../../../support/engine/tour.ts';
import { inboxRow } from '../../../../support/inbox-rows.ts';
import { tcpProxy } from '../../../../support/tcp-proxy.ts';

/** The longest name makes the longest statements. */
const schema = 's'.repeat(63);
const db = await postgres.createDatabase({ tables: { schema } });
const warnings: string[] = [];
const proxy = await tcpProxy(db.url, (answer) => {
  // The server warns about a SET LOCAL outside a transaction block, which would pin.
  if (answer.includes('SWARNING\0')) warnings.push(String(answer));
  return answer;
});
const url = `${proxy.url}?pgbouncer=true`;

afterAll(async () => {
  await closeConnections();
  await proxy.close();
  await db.drop();
});

const PINS =
  /set_config\(|setval\(|advisory_lock\(|^SET LOCAL.*;|(?:^|; )(?:SET (?!LOCAL)|RESET|PREPARE|DISCARD|DECLARE|LISTEN)/;

test('behind a proxy, nothing pins but an insert that numbers its own rows', async () => {
  const sent = new Set<string>();
  for (const method of ['parse', 'query'] as const) {
    const original = pg.Connection.prototype[method];
    vi.spyOn(pg.Connection.prototype, method).mockImplementation(function (
      this: pg.Connection,
      query: string | pg.QueryConfig,
    ) {
      const { text, name } = typeof query === 'string' ? { text: query, name: '' } : query;
      if (String(Reflect.get(this.stream, 'remotePort')) === new URL(url).port)
        sent.add(name ? `PREPARE ${text}` : text);
      Reflect.apply(original, this, [query]);
    });
  }
  await tour(db, () => url, schema);
  await db.inbox.ingest([inboxRow({ partitionKey: 'k' })]);
  const switchingRole = inboxHandler(
    { messageType: 'order.placed', settings: settingsAt(url, schema) },
    (_, { tx }) => tx.query('SET LOCAL ROLE pg_monitor'),
  );
  expect(await switchingRole({})).toMatchObject({ handled: 1 });
  vi.restoreAllMocks();

  expect(sent.size).toBeGreaterThan(50);
  expect([...sent].filter((text) => PINS.test(text) || Buffer.byteLength(text) > 16_000)).toEqual([]);
  expect([...sent].filter((text) => /[ .]nextval\(/.test(text) && !text.includes('INSERT INTO'))).toEqual([]);
  expect(warnings).toEqual([]);
});

test('a statement still commits on its own, and a failed one leaves its connection usable', async () => {
  const database = connect({ url }, { max: 1 });
  const before = proxy.connections();
  await database.query('CREATE TABLE public.once (n int UNIQUE DEFERRABLE INITIALLY DEFERRED)');
  const insert = (n: string) => database.query('INSERT INTO public.once VALUES ($1) RETURNING n', [n]);
  await expect(insert('one')).rejects.toMatchObject({ code: '22P02' });
  expect(await insert('1')).toMatchObject({ rows: [{ n: 1 }], rowCount: 1 });
  await expect(insert('1')).rejects.toMatchObject({ code: '23505' });
  expect(await db.sql({ postgres: 'SELECT n FROM public.once', sqlserver: '' })).toEqual([{ n: 1 }]);
  expect(proxy.connections() - before).toBe(1);
  await database.end();
});
