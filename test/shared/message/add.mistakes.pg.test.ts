/** What an application gives to `add`, and what its handlers then get. */
import { afterAll, beforeEach, describe, expect, inject, test } from 'vitest';
import { messageId, Rejected, textPayload } from '../../../shared/index.ts';
import {
  inboxHandler,
  sqsConsumer,
  type Tools,
  withTransaction,
} from '../../../shared/lambda/postgres/index.ts';
import { testRelaybox } from '../../../shared/testing/index.ts';

const box = await testRelaybox({ url: inject('postgresUrl'), migrations: 'CREATE TABLE notes (note text)' });
afterAll(() => box.close());
beforeEach(async () => {
  await box.reset();
  await box.query('TRUNCATE notes');
});

const notes = async () =>
  (await box.query<{ note: string }>('SELECT note FROM notes')).map(({ note }) => note);
const write = (tx: Tools['tx'], note: unknown) => tx.query('INSERT INTO notes VALUES ($1)', [note]);

const due = { messageType: 'due', payload: 1 };
const adders = {
  outbox: ({ outbox }: Tools, fields: object) => outbox.add({ ...due, destination: 'events', ...fields }),
  inbox: ({ inbox }: Tools, fields: object) => inbox.add({ ...due, source: 'jobs', id: '1', ...fields }),
};

describe.each(Object.entries(adders))('%s.add', (name, add) => {
  const stored = async () =>
    [...(await box.added()), ...(await box.received())].map(({ payload }) => payload);
  const produce = (fields: object) =>
    withTransaction(
      async (tools) => {
        await write(tools.tx, 'order');
        await add(tools, fields);
      },
      { context: box.context() },
    );

  test.each<[string, object, string]>([
    ['delay', { delay: 60_000 }, 'delaySeconds'],
    ['runAt', { runAt: new Date() }, 'sendAt'],
    ['sentAt', { sentAt: new Date() }, 'did you mean sendAt?'],
    ['attempts', { attempts: 1 }, 'maxRetries'],
    ['*', { 'ada@example.com': 1 }, 'inside the payload'],
    name === 'inbox'
      ? ['destination', { destination: 'd' }, 'unknown']
      : ['consumer', { consumer: 'c' }, 'unknown'],
    ['sendAt', { sendAt: new Date(1_800_000_000) }, 'new Date(seconds * 1000)'],
    ['payload.files[0]', { payload: { files: [Buffer.from('a')] } }, "toString('base64')"],
    ['payload', { payload: structuredClone(textPayload('<a/>')) }, 'after any copying'],
  ])('refuses %s, and nothing commits (%#)', async (field, fields, advice) => {
    await expect(produce(fields)).rejects.toMatchObject({ field, message: expect.stringContaining(advice) });
    expect([await notes(), await stored()]).toEqual([[], []]);
  });

  test('takes an undefined field, new Date(0), any number, and what only looks like a Buffer', async () => {
    const payload = [1.1 * 1e18, 2 ** 63, { type: 'Buffer', data: [37] }];
    await produce({ payload, delay: undefined, sendAt: new Date(0) });
    expect(await stored()).toEqual([payload]);
  });
});

test('a handler can spread its message into both boxes', async () => {
  const handler = inboxHandler({ messageType: 'due' }, async (message, { inbox, outbox }) => {
    await inbox.add({ ...message, id: `audit/${message.id}`, messageType: 'audit.due' } as never);
    await outbox.add({ ...message, id: messageId('forward', message.id), destination: 'events' } as never);
  });
  expect(await box.deliver(handler, 'due', 1)).toMatchObject({
    outcome: 'processed',
    added: [{ payload: 1 }],
  });
  expect(await box.received('audit.due')).toHaveLength(1);
});

describe('a 64-bit integer without a schema', () => {
  const digits = '1234567890123456789';
  const text = `{"id":${digits},"ids":[${digits}]}`;

  test('reaches a handler and a consumer whole, and is passed on as it was sent', async () => {
    async function handle({ payload }: { payload: unknown }, { tx, outbox }: Pick<Tools, 'tx' | 'outbox'>) {
      await write(tx, Object(payload).id);
      await write(tx, payload);
      await outbox.add({ ...due, destination: 'events', payload });
    }
    await box.deliver(inboxHandler({ messageType: 'due' }, handle), 'due', textPayload(text));
    await box.deliver(sqsConsumer({ consumer: 'audit' }, handle), 'due', textPayload(text));
    expect((await notes()).sort()).toEqual([digits, digits, text, text]);
    expect(await box.query('SELECT payload FROM outbox_messages')).toEqual([
      { payload: text },
      { payload: text },
    ]);
  });

  test('is never joined to a number by +', async () => {
    const handler = inboxHandler({ messageType: 'due' }, async ({ payload }, { tx }) => {
      await write(tx, Object(payload).id + 21);
    });
    expect(await box.deliver(handler, 'due', textPayload(text))).toMatchObject({ outcome: 'retrying' });
    expect(await notes()).toEqual([]);
  });
});

test("a URL's secret reaches neither the row nor the log", async () => {
  const handler = inboxHandler({ messageType: 'due' }, () => {
    throw new Rejected('404: POST https://hooks.example.com/v1/services/Zq8xK2?key=Zq8xK2');
  });
  const { reason } = await box.deliver(handler, 'due', 1);
  expect(reason).toBe('404: POST https://hooks.example.com/v1/services/***?***');
  expect(JSON.stringify([await box.received(), box.logs])).not.toContain('Zq8xK2');
});
