import { expect, onTestFinished, test } from 'vitest';
import { connect } from '../../shared/engines/sqlserver/driver/connections.ts';
import { limitsOf } from '../../shared/transaction/transaction.ts';
import { stopClock } from './clock.ts';
import { LONG_MS } from './patience.ts';
import { tdsServer } from './tds-server.ts';

test('on SQL Server, a test with a stopped clock gets a new connection after a cut, and no time passes', async () => {
  stopClock();
  const stoppedAt = Date.now();
  const server = await tdsServer();
  const database = connect({ url: `sqlserver://sa:secret@127.0.0.1:${server.port}/app` }, { max: 1 });
  onTestFinished(() => server.close().then(() => database.end()));

  const transaction = await database.begin(limitsOf(LONG_MS));
  await transaction.destroy();
  await database.query('SELECT 1');

  expect(server.requests.at(-1)).toMatchObject({ kind: 'rpc', connection: 2 });
  expect(Date.now()).toBe(stoppedAt);
});
