import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { silent } from '../../../shared/core/telemetry.ts';
import { readSettings } from '../../../shared/lambda/config.ts';
import { HARNESS } from '../../../shared/lambda/harness.ts';
import { closeConnections, createRelay } from '../../../shared/lambda/postgres/index.ts';
import { poolFor } from '../contenders/backlog.ts';
import { fillOutbox, nullPublisher } from '../contenders/relay.ts';
import { median, type Scenario } from '../scenario.ts';

/** PostgreSQL ends each round trip with a ReadyForQuery message. */
const READY = 'Z\0\0\0\x05';

/** Counts the round trips of a warm relay function, on the wire. */
export const scenario: Scenario = async (bench) => {
  const url = new URL(await bench.database());
  const admin = poolFor(bench, url.href);
  const { port, hostname } = url;
  let trips = 0;
  const proxy = createServer((client) => {
    const server = connect(Number(port), hostname).on('error', () => client.destroy());
    server.on('data', (chunk) => {
      trips += chunk.toString('latin1').split(READY).length - 1;
    });
    client
      .on('error', () => server.destroy())
      .pipe(server)
      .pipe(client);
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  bench.defer(() => closeConnections().finally(() => proxy.close()));
  url.host = `127.0.0.1:${(proxy.address() as AddressInfo).port}`;

  const [beforeSend, inAll, sweeps]: [number[], number[], number[]] = [[], [], []];
  const send: typeof nullPublisher.send = (...call) => {
    beforeSend.push(trips);
    return nullPublisher.send(...call);
  };
  const settings = readSettings({ RELAYBOX_DATABASE_URL: url.href });
  const handler = createRelay({ settings, destinations: new Map([['orders', { ...nullPublisher, send }]]) });
  const context = { functionName: 'bench', [HARNESS]: { settings, telemetry: silent } };
  const invoke = async (event: unknown): Promise<number> => {
    trips = 0;
    await handler(event, context);
    return trips;
  };
  while (inAll.length < 9) {
    await fillOutbox(admin, 1);
    inAll.push(await invoke({ Records: [{ eventSource: 'aws:sqs', messageId: '1', body: '{}' }] }));
    sweeps.push(await invoke({}));
  }
  bench.goal(
    'Round trips that a warm relay makes before it sends a message',
    median(beforeSend),
    'at most',
    3,
  );
  bench.goal('Round trips in the whole invocation', median(inAll), 'at most', 6);
  bench.goal('Round trips in an empty sweep', median(sweeps), 'at most', 2);
};
