import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest';
import { Rejected } from '../../../../shared/core/errors.ts';
import { inboxHandlerFor } from '../../../../shared/lambda/functions/inbox-handler.ts';
import { sqsConsumerFor } from '../../../../shared/lambda/functions/sqs-consumer.ts';
import { closeConnections } from '../../../../shared/lambda/runtime/connections.ts';
import { readSettings, type Settings } from '../../../../shared/lambda/settings/environment.ts';
import { engine } from '../../../support/engine/engine.ts';
import { lambdaEngine } from '../../../support/engine/lambda.ts';
import { inboxRow } from '../../../support/inbox-rows.ts';

const db = await engine.createDatabase();
let settings: Settings;
const context = { getRemainingTimeInMillis: () => 20_000 };

beforeAll(() => {
  vi.stubEnv('POWERTOOLS_LOG_LEVEL', 'SILENT');
  settings = readSettings({ RELAYBOX_DATABASE_URL: db.url });
});
beforeEach(() => db.clear());
afterEach(closeConnections);
afterAll(async () => {
  vi.unstubAllEnvs();
  await db.drop();
});

// Untyped, because the compiler refuses the first three. The last test checks that.
const wrong = [
  ['Rejected', () => new Rejected('sold out'), /returned an error instead of throwing it.*sold out/],
  ['an error', () => new TypeError('x is undefined'), /returned an error .*TypeError: x is undefined/],
  [
    'batchItemFailures',
    () => ({ batchItemFailures: [{ itemIdentifier: 'a' }] }),
    /returned batchItemFailures.*throw an error/,
  ],
  ['a response of 500', () => ({ statusCode: 500 }), /statusCode 500.*throw an error/],
  ['a generator', async function* () {}, /generator function/],
] as const;

const fine = [
  ['nothing', () => undefined],
  ['a number', () => 500],
  ['rows', () => ({ rows: [{ id: 1 }], rowCount: 1 })],
  ['a response of 200', () => ({ statusCode: 200 })],
] as const;

const record = (id: string) => ({
  messageId: `sqs-${id}`,
  body: '{}',
  messageAttributes: { 'relaybox-id': { stringValue: id }, 'relaybox-type': { stringValue: 'order.placed' } },
});

const run = async (returned: () => unknown) => {
  await db.inbox.ingest([inboxRow()]);
  const retry = { firstSeconds: 60 };
  const options = { messageType: 'order.placed', retry, settings };
  return await inboxHandlerFor(lambdaEngine)(options, async ({ id }, { tx }) => {
    await db.effects.write(tx, id);
    return returned();
  })({}, context);
};

const consume = async (returned: () => unknown) =>
  await sqsConsumerFor(lambdaEngine)({ consumer: 'invoicing', settings }, async ({ id }, { tx }) => {
    await db.effects.write(tx, id);
    return returned();
  })({ Records: [record('a')] }, context);

describe('what a handler returns', () => {
  it.each(wrong)('%s is no success: rolled back, counted as failed, and named', async (_, returned, text) => {
    expect(await run(returned)).toMatchObject({ handled: 0, retried: 1 });
    expect(await db.effects.all()).toEqual([]);
    const [row] = await db.rows('inbox');
    expect(row).toMatchObject({ state: 0, retry_count: 1 });
    expect(row?.last_error).toMatch(text);
  });

  it.each(wrong)(
    '%s from an sqsConsumer is reported to the queue, without a receipt',
    async (_, returned) => {
      expect(await consume(returned)).toEqual({ batchItemFailures: [{ itemIdentifier: 'sqs-a' }] });
      expect(await db.effects.all()).toEqual([]);
      expect(await db.count('receipts')).toBe(0);
    },
  );

  it.each(fine)('%s is success', async (_, returned) => {
    expect(await run(returned)).toMatchObject({ handled: 1 });
    expect(await consume(returned)).toEqual({ batchItemFailures: [] });
    expect(await db.effects.all()).toHaveLength(2);
  });
});
