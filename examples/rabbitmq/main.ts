import { once } from 'node:events';
import { startHandlers, startMaintain, startRelay } from '../../shared/host/postgres.ts'; // 'relaybox/postgres/host'
import { closeConnections } from '../../shared/lambda/postgres/index.ts'; // 'relaybox/postgres/lambda'
import { startConsumer } from './consumer.ts';
import { invoiced, placed, unreadable } from './handlers.ts';
import { rabbitPublisher } from './publisher.ts';

const url = process.env['AMQP_URL'];
if (!url) throw new Error("Set AMQP_URL to the broker's address");

const publisher = rabbitPublisher(url, 'orders');
const hosts = [
  await startRelay({ destinations: new Map([['orders', publisher]]), stopOnSignals: false }),
  await startHandlers({ handlers: { placed, invoiced, unreadable }, stopOnSignals: false }),
  await startMaintain({ stopOnSignals: false }),
];
const consumer = await startConsumer(url, 'billing');

await Promise.race([once(process, 'SIGTERM'), once(process, 'SIGINT')]);
await Promise.all([consumer.close(), ...hosts.map((host) => host.stop())]);
// The relay has now had the confirms of its last messages.
publisher.close();
await closeConnections();
