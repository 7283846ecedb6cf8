import pg from 'pg';
import { eventText } from '../../../local/stand-ins/eventbridge.ts';
import { startPostgres } from '../../../shared/testing/postgres.ts';
import type { BuiltRelease, Recorder } from '../build.ts';
import { releases } from '../releases.ts';
import { type Brokers, startBrokers } from '../support/brokers.ts';
import { dumpRows, dumpText } from '../support/dump.ts';
import { add, environmentFor, type Installation, installed } from '../support/installation.ts';
import { SAMPLE_TYPE, type Sample, samplesOf } from '../support/samples.ts';
import { States } from '../support/states.ts';

/** A PostgreSQL database with rows in every state, the rights that its logins had, and samples of the wire formats. */
export const record: Recorder = async (release) => {
  const environment = { ...process.env };
  const [server, brokers, version] = await Promise.all([
    startPostgres({ durable: false }),
    startBrokers(),
    installed(release),
  ]);
  const pool = new pg.Pool({ connectionString: server.url });
  // The server may stop before a closing connection has gone.
  pool.on('error', () => undefined);
  try {
    Object.assign(process.env, environmentFor(server.url), brokers.environment);
    await version.cli('migrate');
    const sent = [...earlierSamples(release), ...(await publish(release, version, pool, brokers))];
    const samples = await receive(version, sent);
    await new States(pool, 'recorded').fill(version);
    return {
      'postgres/schema.sql': await version.cli('migrate', '--sql'),
      'postgres/rows.json': dumpText(await whileHandling(version, () => dumpRows(pool))),
      'postgres/needs.json': `${JSON.stringify(version.postgres.needs, null, 2)}\n`,
      'wire.json': `${JSON.stringify(samples, null, 2)}\n`,
    };
  } finally {
    await Promise.all([version.lambda.closeConnections(), pool.end(), brokers.stop()]);
    await server.stop();
    process.env = environment;
  }
};

/** The previous release's samples, or at first other programs' events. */
function earlierSamples({ version }: BuiltRelease): Sample[] {
  const place = releases.findIndex((each) => each.version === version);
  const previous = place < 0 ? releases.at(-1) : releases[place - 1];
  if (previous) return samplesOf(previous);
  const cloudEvent = (id: string) =>
    JSON.stringify({ specversion: '1.0', id, source: '/partner', type: SAMPLE_TYPE, data: { id } });
  const onBus = (id: string, Detail: string) =>
    eventText(id, { Source: 'partner', DetailType: SAMPLE_TYPE, Detail });
  const sample = (name: string, id: string, body: string) => ({
    name,
    record: { messageId: name, body },
    message: { id, payload: { id } },
  });
  return [
    sample('a CloudEvent', 'a', cloudEvent('a')),
    sample('a CloudEvent on a bus', 'b', onBus('event-b', cloudEvent('b'))),
    sample("another program's event", 'event-c', onBus('event-c', '{"id":"event-c"}')),
  ];
}

async function publish(
  release: BuiltRelease,
  version: Installation,
  pool: pg.Pool,
  brokers: Brokers,
): Promise<Sample[]> {
  const { topic, ...others } = brokers.destinations;
  // Topics came with 0.2.0.
  const destinations = release.version === '0.1.0' ? others : { ...others, topic };
  process.env['RELAYBOX_DESTINATIONS'] = JSON.stringify(destinations);
  const relay = version.lambda.createRelay();
  const full = { headers: { tenant: 'north' }, correlationId: 'checkout-1' };
  const samples: Sample[] = [];
  for (const route of [...Object.keys(destinations), 'detail']) {
    const destination = (route === 'detail' ? 'bus' : route) as keyof Brokers['queues'];
    for (const [form, fields] of Object.entries({
      bare: {},
      full: { ...full, partitionKey: `${release.version} ${route}` },
    })) {
      const name = `${release.version} by ${route}, ${form}`;
      const message = { payload: { name }, ...fields };
      const [id = ''] = await add(version, pool, [{ destination, messageType: SAMPLE_TYPE, ...message }]);
      await relay({});
      const [record] = await brokers.receive(brokers.queues[destination]);
      if (!record) throw new Error(`Nothing arrived for ${name}`);
      await brokers.remove(brokers.queues[destination], [record]);
      // A rule with the input path `$.detail` delivers the detail alone.
      const body = route === 'detail' ? JSON.stringify(JSON.parse(record.body).detail) : record.body;
      samples.push({ name, record: { ...record, body }, message: { id, ...message } });
    }
  }
  delete process.env['RELAYBOX_DESTINATIONS'];
  return samples;
}

/** The inbox keeps each sample pending, and two consumers take a receipt for it: one with a source, and one without. */
async function receive({ lambda }: Installation, samples: readonly Sample[]): Promise<Sample[]> {
  const event = { Records: samples.map(({ record }) => record) };
  await lambda.createIngest()(event);
  await lambda.sqsConsumer({ consumer: 'audit', source: 'shop' }, async () => {})(event);
  // The variable would be this consumer's source.
  const { RELAYBOX_INBOX_SOURCE } = process.env;
  delete process.env['RELAYBOX_INBOX_SOURCE'];
  const { batchItemFailures } = await lambda.sqsConsumer({ consumer: 'emails' }, async () => {})(event);
  Object.assign(process.env, { RELAYBOX_INBOX_SOURCE });
  const left = new Set(batchItemFailures.map(({ itemIdentifier }) => itemIdentifier));
  return samples.map((sample) => ({ ...sample, consumed: !left.has(sample.record.messageId) }));
}

/** Runs `work` while a handler holds a message, so that the dump has a live lease. */
async function whileHandling<Result>({ lambda }: Installation, work: () => Promise<Result>): Promise<Result> {
  const body = JSON.stringify({ specversion: '1.0', id: 'leased', source: '/partner', type: 'order.leased' });
  await lambda.createIngest()({ Records: [{ messageId: 'leased', body }] });
  let result: Result | undefined;
  await lambda.inboxHandler({ messageType: 'order.leased' }, async () => {
    result = await work();
  })({});
  if (result === undefined) throw new Error('The handler did not finish');
  return result;
}
