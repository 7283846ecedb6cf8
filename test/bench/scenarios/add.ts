import { randomUUID } from 'node:crypto';
import pg from 'pg';
import { postgresOutbox } from '../../../shared/engines/postgres/index.ts';
import { elapsedMs, payload, type Scenario, upTo } from '../scenario.ts';

const outbox = postgresOutbox();
const message = { destination: 'orders', messageType: 'order.placed', payload };

/** What a business transaction of one INSERT pays for its messages, over the network. */
export const scenario: Scenario = async (bench) => {
  const client = new pg.Client(bench.network.to(await bench.database()));
  await client.connect();
  bench.defer(() => client.end());
  await client.query('CREATE TABLE orders (id bigserial PRIMARY KEY, total integer)');
  const transaction = (write: () => unknown) => () =>
    elapsedMs(async () => {
      await client.query('BEGIN');
      await client.query('INSERT INTO orders (total) VALUES ($1)', [1]);
      await write();
      await client.query('COMMIT');
    });
  const list = upTo(100).map(() => message);
  const known = list.map(() => ({ ...message, id: randomUUID() }));
  await transaction(() => outbox.add(client, known))();
  const times = await bench.compare(200, {
    'A transaction of one INSERT, over the network': transaction(() => undefined),
    'The same, adding one message': transaction(() =>
      outbox.add(client, { ...message, partitionKey: randomUUID() }),
    ),
    'The same, adding 100 messages': transaction(() => outbox.add(client, list)),
    'The same, repeating one id': transaction(() => outbox.add(client, known.slice(0, 1))),
    'The same, repeating 100 ids': transaction(() => outbox.add(client, known)),
  });
  bench.record('costs', times, 'ms');
};
