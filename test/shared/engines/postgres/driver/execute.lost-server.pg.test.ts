import { afterAll, expect, it, onTestFinished } from 'vitest';
import { connect } from '../../../../../shared/engines/postgres/driver/connections.ts';
import { postgresOutboxStore } from '../../../../../shared/engines/postgres/outbox/store.ts';
import { only } from '../../../../../shared/store-suite/case.ts';
import {
  addAndLease,
  failure,
  KEEP,
  outboxRows,
  readAll,
} from '../../../../../shared/store-suite/outbox/harness.ts';
import { createMigratedDatabase } from '../../../../support/migrated.ts';
import { tcpProxy } from '../../../../support/tcp-proxy.ts';

const { url, pool, drop } = await createMigratedDatabase();
afterAll(() => drop());

/** The error that PgBouncer sends in place of an answer when its connection to the server breaks. */
function serverLost(): Buffer {
  const message = Buffer.from('E....SFATAL\0C08P01\0Mserver conn crashed?\0\0');
  message.writeInt32BE(message.length - 1, 1);
  return message;
}

it('a write is not repeated when a pooler loses its server after the commit', async () => {
  let losing = false;
  const proxy = await tcpProxy(url, (answer) => {
    if (!(losing && answer.includes('"settled"'))) return answer;
    losing = false;
    return serverLost();
  });
  const database = connect({ url: `${proxy.url}?pgbouncer=true` }, { max: 1 });
  onTestFinished(() => database.end().then(proxy.close));
  const store = postgresOutboxStore(database);
  const lease = await addAndLease(store, outboxRows(1));
  const message = only(await readAll(store, lease));
  losing = true;
  const outcome = await store.settle(lease, failure(message, 60), KEEP).catch((error: unknown) => error);
  expect((await pool.query('SELECT retry_count FROM outbox_messages')).rows).toEqual([{ retry_count: 1 }]);
  expect(outcome).toMatchObject({ code: '08P01' });
});
