/** Creates the exchange and the queues. Run it once, so that the service's own login needs no right to configure. */
import { connect } from 'amqplib';

const url = process.env['AMQP_URL'];
if (!url) throw new Error("Set AMQP_URL to the broker's address");

const connection = await connect(url);
const channel = await connection.createChannel();
await channel.assertExchange('orders', 'topic');
await channel.assertQueue('billing.dead', { arguments: { 'x-queue-type': 'quorum' } });
await channel.assertQueue('billing', {
  deadLetterExchange: '',
  deadLetterRoutingKey: 'billing.dead',
  arguments: {
    'x-queue-type': 'quorum',
    // A second host stands by. Two active consumers would store a key's messages out of order.
    'x-single-active-consumer': true,
    // Restarts during a database outage could use up the default of 20.
    'x-delivery-limit': 1_000_000,
    // Without these two, the broker may lose a message on its way to the dead-letter queue.
    'x-dead-letter-strategy': 'at-least-once',
    'x-overflow': 'reject-publish',
  },
});
await channel.bindQueue('billing', 'orders', 'order.placed');
await channel.bindQueue('billing', 'orders', 'order.invoiced');
await connection.close();
