import { randomUUID } from 'node:crypto';
import pg from 'pg';
import { postgresOutbox } from '../../../shared/engines/postgres/producer.ts';
import { legacySchema } from '../../support/legacy-schema.ts';
import { elapsedMs, payload, perSecond, ratio, type Scenario } from '../scenario.ts';

type Write = (client: pg.Client) => Promise<unknown>;

const outbox = postgresOutbox();
const message = { destination: 'orders', messageType: 'order.placed', payload };
const add: Write = (client) => outbox.add(client, { ...message, partitionKey: randomUUID() });
const COLUMNS = '(id, destination, message_type, payload, created_at_utc)';
const LEGACY = "Bare INSERT into the .NET package's table";

function insertInto(schema: string): Write {
  const sql = `INSERT INTO ${schema}.outbox_messages ${COLUMNS} VALUES ($1, $2, $3, $4, now())`;
  return (client) => client.query(sql, [randomUUID(), 'orders', 'order.placed', JSON.stringify(payload)]);
}

async function transactions(client: pg.Client, count: number, write: Write): Promise<void> {
  for (let n = 0; n < count; n++) {
    await client.query('BEGIN');
    await client.query('INSERT INTO orders (total) VALUES ($1)', [n]);
    await write(client);
    await client.query('COMMIT');
  }
}

/** What a business transaction pays for its messages. All statements are unnamed, as behind a pooler. */
export const scenario: Scenario = async (bench) => {
  const url = await bench.database();
  const client = new pg.Client(url);
  const writers = [client, ...Array.from({ length: 5 }, () => new pg.Client(url))];
  for (const writer of writers) {
    await writer.connect();
    bench.defer(() => writer.end());
  }
  await client.query(`CREATE TABLE orders (id bigserial PRIMARY KEY, total integer);
    CREATE SCHEMA legacy; ${legacySchema.replaceAll('public.', 'legacy.')}`);
  const rounds = bench.size({ smoke: 1, quick: 40, full: 100 });
  const micros =
    (write: Write, count = 50) =>
    async () =>
      (1000 * (await elapsedMs(() => transactions(client, count, write)))) / count;

  const one = await bench.compare(
    { title: 'A transaction with one message', unit: 'µs', rounds },
    {
      Relaybox: micros(add),
      'Relaybox, with an id of your own': micros(() => outbox.add(client, { ...message, id: randomUUID() })),
      'Bare INSERT into the outbox table': micros(insertInto('public')),
      [LEGACY]: micros(insertInto('legacy')),
      'No message': micros(async () => undefined),
    },
  );
  bench.goal(
    "Time of a transaction with one add, compared with a bare INSERT into the .NET package's table",
    ratio(one.Relaybox, one[LEGACY]),
    'at most',
    1.4,
  );
  bench.goal(
    'Time of a transaction with one add, compared with a bare INSERT into the outbox table',
    ratio(one.Relaybox, one['Bare INSERT into the outbox table']),
    'at most',
    1.15,
  );

  const rate = (write: Write) => () =>
    perSecond(writers.length * 25, () =>
      Promise.all(writers.map((writer) => transactions(writer, 25, write))),
    );
  const six = await bench.compare(
    { title: 'Six writers', unit: 'transactions/s', rounds },
    { Relaybox: rate(add), [LEGACY]: rate(insertInto('legacy')) },
  );
  bench.goal(
    'Transaction rate of six writers that call add, compared with a bare INSERT',
    ratio(six.Relaybox, six[LEGACY]),
    'at least',
    0.75,
  );

  const list = Array.from({ length: 100 }, () => message);
  const bulk = `INSERT INTO outbox_messages ${COLUMNS}
    SELECT id, 'orders', 'order.placed', payload, now() FROM unnest($1::uuid[], $2::text[]) AS given (id, payload)`;
  const hundred = await bench.compare(
    { title: 'A transaction with 100 messages', unit: 'µs', rounds },
    {
      Relaybox: micros(() => outbox.add(client, list), 2),
      'Bare multi-row INSERT': micros(
        () => client.query(bulk, [list.map(() => randomUUID()), list.map(() => JSON.stringify(payload))]),
        2,
      ),
    },
  );
  // The goal is what a list cost before single messages got a statement of their own.
  bench.goal(
    'Time of a transaction that adds 100 messages, compared with a bare multi-row INSERT',
    ratio(hundred.Relaybox, hundred['Bare multi-row INSERT']),
    'at most',
    1.68,
  );
};
