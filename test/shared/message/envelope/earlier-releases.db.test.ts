import { randomUUID } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import { maintainFor } from '../../../../shared/lambda/functions/maintain.ts';
import { readRecord } from '../../../../shared/message/envelope/read.ts';
import { adminEngine } from '../../../support/engine/lambda.ts';
import { receivingFunctions, recordOf } from '../../../support/engine/receiving.ts';

const { db, settings, ingest, handle, consume } = await receivingFunctions();

const id = randomUUID();
const metadata = { id, type: 't', source: 'orders' };
const onBus = (detail: object, eventId = 'event') =>
  recordOf({ id: eventId, source: 'orders', 'detail-type': 't', detail });
const cloudEvent = (fields: object = {}) =>
  recordOf({ specversion: '1.0', id: 'a', source: '/p', type: 't', data: 1, ...fields });

describe('{ metadata, data } without the mark', () => {
  test('is one message if the relay of 0.1.0 published it twice', async () => {
    const event = { Records: ['first', 'second'].map((eventId) => onBus({ metadata, data: 1 }, eventId)) };
    await ingest(event);
    expect(await handle('t')).toMatchObject([{ id, payload: '1' }]);
    expect((await consume(event)).seen).toMatchObject([{ id, payload: '1' }]);
  });

  test.each([
    ['an id that is no UUID', { metadata: { ...metadata, id: '1' }, data: 1 }],
    ['another type', { metadata: { ...metadata, type: 'other' }, data: 1 }],
    ['another source', { metadata: { ...metadata, source: 'other' }, data: 1 }],
    ['no source', { metadata: { id, type: 't' }, data: 1 }],
    ['a field of its own', { metadata: { ...metadata, version: '2' }, data: 1 }],
    ['a key that is no text', { metadata: { ...metadata, partitionKey: 7 }, data: 1 }],
    ['a third member', { metadata, data: 1, links: [] }],
  ])("stays another program's event with %s", async (_, detail) => {
    await ingest({ Records: [onBus(detail)] });
    expect(await handle('t')).toMatchObject([{ id: 'event', payload: JSON.stringify(detail) }]);
  });

  test('is ours in any shape if the mark is optional, and does not run again under its own id', async () => {
    const [before, after] = ['1', '2'].map((own) =>
      onBus({ metadata: { id: own }, data: own }, `event-${own}`),
    );
    await ingest({ Records: [before] });
    await consume({ Records: [before] });
    const event = { Records: [before, after, recordOf({ metadata: { id: '3', type: 't' }, data: '3' })] };
    await ingest(event, { envelopeMark: 'optional' });
    expect((await handle('t')).map((message) => message.id).sort()).toEqual(['2', '3', 'event-1']);
    const { seen } = await consume(event, { envelopeMark: 'optional' });
    expect(seen.map((message) => message.id).sort()).toEqual(['2', '3']);
  });
});

describe('a CloudEvent', () => {
  test.each([
    ['1.0.2', 'message'],
    ['1.1', 'message'],
    ['10.0', 'unreadable'],
    ['2.0', 'unreadable'],
  ])('of version %s gives: %s', (specversion, result) => {
    expect(readRecord(cloudEvent({ specversion }))).toHaveProperty(result);
  });

  test('is not mistaken for a message of this release that has its id', async () => {
    const messageAttributes = { 'relaybox-id': { stringValue: 'a' }, 'relaybox-type': { stringValue: 't' } };
    for (const record of [recordOf('1', { messageAttributes }), cloudEvent()]) {
      await ingest({ Records: [record] });
      expect(await handle('t')).toHaveLength(1);
      expect((await consume({ Records: [record] }, { source: 'partner' })).seen).toHaveLength(1);
    }
  });

  test('is shown by its own id', async () => {
    await ingest({ Records: [cloudEvent(), cloudEvent({ source: '/q' }), cloudEvent({ id: 'b' })] });
    const [{ source }] = await db.rows('inbox');
    const show = (more: object) =>
      maintainFor(adminEngine)({ settings })({ command: 'show', source, externalMessageId: 'a', ...more });
    expect(await show({})).toHaveProperty('messages.length', 2);
    expect(await show({ source: 'other' })).toHaveProperty('messages.length', 0);
    expect(await show({ consumer: 'other' })).toHaveProperty('messages.length', 0);
  });
});

test.each([
  ['key', 'g'],
  ['ignore', null],
] as const)('with fifoGroup: %s, a FIFO group gives the key %s', async (fifoGroup, key) => {
  const fifo = {
    eventSourceARN: 'arn:aws:sqs:eu-west-1:111122223333:orders.fifo',
    attributes: { MessageGroupId: 'g' },
  };
  const messageAttributes = { 'relaybox-id': { stringValue: '1' }, 'relaybox-type': { stringValue: 't' } };
  const Records = [
    cloudEvent(),
    recordOf('1', { messageAttributes }),
    recordOf('mapped'),
    cloudEvent({ id: 'b', partitionkey: 'own' }),
  ];
  await ingest(
    { Records: Records.map((record) => ({ ...record, ...fifo })) },
    {
      fifoGroup,
      mapping: ({ body }) => (body === 'mapped' ? { id: body, messageType: 't', payload: 1 } : undefined),
    },
  );
  expect((await db.rows('inbox')).map((row) => row.partition_key)).toEqual([key, key, key, 'own']);
});
