/** One process of `examples/rabbitmq` lives through all of these faults, in this order. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type ConfirmChannel, connect, type Message } from 'amqplib';
import type { Context } from 'aws-lambda';
import { afterAll, afterEach, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { handler } from '../../examples/rabbitmq/amazon-mq.ts';
import { rabbitPublisher } from '../../examples/rabbitmq/publisher.ts';
import { textPayload } from '../../shared/index.ts';
import { closeConnections, createRelay, withTransaction } from '../../shared/lambda/postgres/index.ts';
import { claimedMessage } from '../support/messages.ts';
import { tcpProxy } from '../support/tcp-proxy.ts';
import { type Broker, createBroker } from './broker.ts';
import { type Service, startService } from './service.ts';

let broker: Broker;
let example: Service;

beforeAll(async () => {
  broker = await createBroker(['example', 'no-confirms', 'no-mandatory']);
  await broker.start();
  example = await startService(broker.url('example'));
  vi.stubEnv('RELAYBOX_DATABASE_URL', example.proxy.url);
});
afterEach(({ task }) => {
  if (task.result?.state === 'fail') console.log(example.output().slice(-10_000));
});
afterAll(async () => {
  await closeConnections();
  await Promise.all([example?.remove(), broker?.remove()]);
});

async function channelOf({ url }: Service): Promise<ConfirmChannel> {
  const connection = await connect(url);
  connection.on('error', () => undefined);
  onTestFinished(() => connection.close().catch(() => undefined));
  return await connection.createConfirmChannel();
}

/** Places orders, and takes their deliveries away from the example. The broker redelivers them after `release`. */
async function intercept(orders: number) {
  const channel = await channelOf(example);
  const messages: Message[] = [];
  await channel.consume('billing', (message) => message && messages.push(message), { priority: 1 });
  await example.place(orders);
  await expect.poll(() => messages.length).toBeGreaterThanOrEqual(orders);
  await expect.poll(example.unpublished).toBe(0);
  return { messages, release: () => channel.close() };
}

/** Calls the function with an event in the shape of https://docs.aws.amazon.com/lambda/latest/dg/with-mq.html. */
function invoke(messages: readonly { properties: Partial<Message['properties']>; content: Buffer }[]) {
  const encode = ([name, value]: [string, unknown]) => [
    name,
    typeof value === 'string' ? { bytes: [...Buffer.from(value)] } : value,
  ];
  const records = messages.map(({ properties, content }) => {
    const { messageId = null, type = null, correlationId = null } = properties;
    const headers = properties.headers
      ? Object.fromEntries(Object.entries(properties.headers).map(encode))
      : null;
    return { basicProperties: { messageId, type, correlationId, headers }, data: content.toString('base64') };
  });
  const context = { getRemainingTimeInMillis: () => 300_000 } as Context;
  return handler({ rmqMessagesByQueue: { 'billing::/': records } }, context);
}

const retried = () => example.count('outbox_messages WHERE retry_count > 0');

it('waits out a broker that is down for 8 s, and uses no retry', async () => {
  await example.place(80);
  await expect.poll(example.handled).toBeGreaterThan(0);
  await broker.stop();
  await example.place(40);
  await expect.poll(example.output).toContain('RabbitMQ: connect ECONNREFUSED');
  await sleep(8_000);
  await broker.start();
  await example.expectEachOnceAndInOrder();
  expect(await retried()).toBe(0);
});

it('loses nothing to a killed broker, while a copy without confirms does', async () => {
  const careless = await startService(broker.url('no-confirms'), ['await confirm.promise', 'null']);
  onTestFinished(careless.remove);
  expect(await careless.lost()).toBe(0);
  await intercept(80);

  broker.freeze();
  const logged = example.output().length;
  await Promise.all([example.place(40), careless.place(10)]);
  await expect.poll(careless.unpublished).toBe(0);
  await expect.poll(() => example.output().slice(logged)).toContain('The destination is unavailable');
  await broker.kill();
  await broker.start();

  await example.expectEachOnceAndInOrder();
  expect(await retried()).toBe(0);
  expect(await careless.lost()).toBe(10);
});

it('keeps messages until their queue is bound, while a copy without `mandatory` loses them', async () => {
  const careless = await startService(broker.url('no-mandatory'), ['mandatory: true', 'mandatory: false']);
  onTestFinished(careless.remove);
  const channels = await Promise.all([example, careless].map(channelOf));
  for (const channel of channels) await channel.unbindQueue('billing', 'orders', 'order.placed');

  await Promise.all([example.place(80), careless.place(10)]);
  await expect.poll(careless.unpublished).toBe(0);
  await expect
    .poll(() => example.count("outbox_messages WHERE last_error LIKE 'No queue is bound%'"))
    .toBe(10);
  for (const channel of channels) await channel.bindQueue('billing', 'orders', 'order.placed');

  await example.expectEachOnceAndInOrder();
  expect(await careless.lost()).toBe(10);
});

it('holds a message while the database is down, and the function fails its batch', async () => {
  const { messages, release } = await intercept(90);
  const complaints = () => example.output().split('RabbitMQ consumer:').length;
  const before = complaints();
  example.proxy.down();
  await expect(invoke(messages)).rejects.toThrow(/connect|ECONNRESET|EPIPE/i);
  await release();
  await expect.poll(complaints).toBeGreaterThan(before + 3);
  example.proxy.heal();
  await example.expectEachOnceAndInOrder();
});

it('skips the redeliveries of messages that were stored, but not acknowledged', async () => {
  const { messages, release } = await intercept(90);
  const before = await example.count('inbox_messages');
  await invoke(messages.slice(0, 50));
  expect(await example.count('inbox_messages')).toBe(before + 50);
  await release();
  await example.expectEachOnceAndInOrder();
});

it('has carried each key, correlation id and hop count, and dead-lettered nothing', async () => {
  const carried = await example.sql(`
    SELECT message_type, headers::json->>'relaybox-hops' AS hops, count(*)::int FROM inbox_messages
    WHERE partition_key = payload::json->>'customer' AND correlation_id = payload::json->>'orderId'
    GROUP BY 1, 2 ORDER BY 1`);
  expect(carried).toEqual([
    { message_type: 'order.invoiced', hops: '1', count: 500 },
    { message_type: 'order.placed', hops: null, count: 500 },
  ]);
  expect(await (await channelOf(example)).get('billing.dead')).toBe(false);
});

it.each(['host', 'function'])(
  'the %s keeps unreadable messages as Failed, and stores the next one',
  async (way) => {
    await example.sql('DELETE FROM inbox_messages WHERE state = 3');
    const properties = { messageId: way, type: 'note', headers: { text: 'a', number: 10 } };
    const json = Buffer.from('{}');
    const unreadable = [
      { reason: /^id was refused/, properties: {}, content: json },
      { reason: /^messageType was refused/, properties: { messageId: way }, content: json },
      {
        reason: /^headers.text was refused/,
        properties: { ...properties, headers: { text: '\0' } },
        content: json,
      },
      { reason: /must be JSON/, properties, content: Buffer.from('<order/>') },
      { reason: /must be JSON/, properties, content: Buffer.alloc(0) },
      { reason: /must be UTF-8/, properties, content: Buffer.from('"é"', 'latin1') },
    ];
    const messages = [...unreadable, { properties, content: json }];
    const channel = await channelOf(example);
    if (way === 'function') await invoke(messages);
    else for (const message of messages) channel.sendToQueue('billing', message.content, message.properties);

    await expect
      .poll(() =>
        example.sql('SELECT last_error, payload FROM inbox_messages WHERE state = 3 ORDER BY sequence'),
      )
      .toEqual(
        unreadable.map(({ reason, content }) => ({
          last_error: expect.stringMatching(reason),
          payload: expect.stringContaining(`"base64":"${content.toString('base64')}"`),
        })),
      );
    await expect
      .poll(() => example.sql('SELECT headers FROM inbox_messages WHERE external_message_id = $1', [way]))
      .toEqual([{ headers: { text: 'a' } }]);
  },
);

it('dead-letters a message that is too large for the inbox', async () => {
  const channel = await channelOf(example);
  channel.sendToQueue('billing', Buffer.alloc(7 * 2 ** 20), { messageId: 'large' });
  await expect
    .poll(() =>
      channel
        .get('billing.dead', { noAck: true })
        .then((dead) => (dead ? dead.properties.messageId : undefined)),
    )
    .toBe('large');
});

it('goes on after its exchange and its queue were deleted and declared again', async () => {
  const channel = await channelOf(example);
  await channel.deleteExchange('orders');
  await channel.deleteQueue('billing');
  await example.place(10);
  await expect.poll(example.output).toContain("no exchange 'orders'");
  await example.declare();
  await example.expectEachOnceAndInOrder();
});

it('rejects a type that AMQP cannot carry', async () => {
  await example.sql("SELECT relaybox_add('orders', $1, '{}')", ['é'.repeat(200)]);
  await expect
    .poll(() => example.count("outbox_messages WHERE state = 3 AND last_error LIKE '%255 bytes%'"))
    .toBe(1);
});

it('rejects headers that amqplib cannot encode, and sends the largest that it accepts', async () => {
  const channel = await channelOf(example);
  const { queue } = await channel.assertQueue('', { exclusive: true, durable: false });
  await channel.bindQueue(queue, 'orders', 'large');
  const publisher = rabbitPublisher(example.url, 'orders');
  onTestFinished(publisher.close);
  const fields = { messageType: 'large', partitionKey: '€'.repeat(200) };
  const prepare = (bytes: number) =>
    publisher.prepare(claimedMessage({ ...fields, headers: { note: 'x'.repeat(bytes) } }));
  expect(() => prepare(63_991)).toThrow('64,000 bytes');
  expect(await publisher.send([prepare(63_990).entry], new AbortController())).toEqual([
    { kind: 'published' },
  ]);
});

it('sends bare text from another program, from `textPayload`, or from a string that `prepare` decodes', async () => {
  const xml = '<order id="17"/>';
  const channel = await channelOf(example);
  const { queue } = await channel.assertQueue('', { exclusive: true, durable: false });
  await channel.bindQueue(queue, 'orders', 'text');
  const bodies = new Set<string>();
  await channel.consume(queue, (message) => bodies.add(String(message?.content)));

  await expect(example.sql("SELECT relaybox_add('orders', 'text', $1)", [xml])).rejects.toThrow(/json/i);
  await example.sql(`INSERT INTO outbox_messages (id, destination, message_type, payload, created_at_utc)
    VALUES (gen_random_uuid(), 'orders', 'text', 'order-17', now())`);

  const publisher = rabbitPublisher(example.url, 'orders');
  onTestFinished(publisher.close);
  const decoding: typeof publisher = {
    ...publisher,
    prepare: (message) => publisher.prepare({ ...message, payload: JSON.parse(message.payload) }),
  };
  await withTransaction(({ outbox }) =>
    outbox.add([
      { destination: 'orders', messageType: 'text', payload: textPayload(xml) },
      { destination: 'bare', messageType: 'text', payload: 'a\x1Cb' },
    ]),
  );
  await createRelay({ destinations: new Map([['bare', decoding]]) })({});
  await expect.poll(() => bodies).toEqual(new Set([xml, 'order-17', 'a\x1Cb']));
});

it('replaces a connection that has gone silent', async () => {
  const proxy = await tcpProxy(example.url);
  onTestFinished(proxy.close);
  const publisher = rabbitPublisher(proxy.url, 'orders');
  const message = {
    id: '1',
    messageType: 'unbound',
    payload: '1',
    headers: {},
    correlationId: null,
    partitionKey: null,
    replay: 0,
  };
  const send = (signal = new AbortController().signal) => publisher.send([message], { signal });
  const answer = await send();
  proxy.silence();
  await expect(send(AbortSignal.timeout(100))).rejects.toThrow('aborted');
  expect(await send()).toEqual(answer);
  expect(proxy.connections()).toBe(2);
});

it('exits by itself on SIGTERM', async () => {
  expect(await example.end('SIGTERM')).toBe(0);
});
