import { readdirSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { inboxHandlerFor } from '../../../shared/lambda/functions/inbox-handler.ts';
import { maintainFor } from '../../../shared/lambda/functions/maintain.ts';
import { migrateFor } from '../../../shared/lambda/functions/migrate.ts';
import { relayFor } from '../../../shared/lambda/functions/relay.ts';
import { adminEngine, lambdaEngine } from '../../support/engine/lambda.ts';
import { receivingFunctions, recordOf } from '../../support/engine/receiving.ts';

const { db, settings, ingest, handle, consume } = await receivingFunctions();

function filesOf(name: string) {
  const folder = new URL(`../../events/${name}/`, import.meta.url);
  return readdirSync(folder).map((file) => ({
    file,
    ...JSON.parse(readFileSync(new URL(file, folder), 'utf8')),
  }));
}

const records = filesOf('records').map((each) => ({
  ...each,
  record: recordOf(each.record.body, each.record),
}));

test.each(records.filter(({ message }) => message))(
  '$file runs once, through an inbox and through a consumer',
  async ({ record, message }) => {
    const event = { Records: [record, { ...record, messageId: 'sent-again' }] };
    expect(await ingest(event)).toEqual({ batchItemFailures: [] });
    const expected = [{ ...message, source: 'partner', attempt: 1, createdAt: expect.any(String) }];
    expect(await handle(message.messageType)).toEqual(expected);
    expect(await consume(event, { source: 'partner' })).toEqual({ seen: expected, failed: [] });
  },
);

test.each(records.filter(({ message }) => !message))(
  '$file is kept as unreadable',
  async ({ record, unreadable }) => {
    expect(await ingest({ Records: [record] })).toEqual({ batchItemFailures: [] });
    expect(await db.rows('inbox')).toMatchObject([
      { state: 3, payload: record.body, last_error: expect.stringContaining(unreadable) },
    ]);
    expect(await consume({ Records: [record] })).toEqual({ seen: [], failed: [record.messageId] });
  },
);

const sweeping = [
  ingest,
  relayFor(lambdaEngine)({ settings }),
  inboxHandlerFor(lambdaEngine)({ messageType: 'any', settings }, () => undefined),
  maintainFor(adminEngine)({ settings }),
];

test.each(filesOf('triggers'))(
  'every function refuses the trigger in $file',
  async ({ event, refusedAs }) => {
    for (const invoke of [...sweeping, consume]) {
      await expect(invoke(event)).rejects.toMatchObject({
        code: 'RELAYBOX_CONFIGURATION',
        message: expect.stringContaining(refusedAs),
      });
    }
  },
);

test.each([
  {},
  { sweep: true },
  { sweep: true, env: 'prod' },
  { Records: [] },
  null,
  { source: 'aws.scheduler', detail: { job: 'sweep' } },
  { source: 'aws.events', 'detail-type': 'Scheduled Event', detail: {} },
  { source: 'aws.scheduler', 'detail-type': 'Scheduled Event', detail: '{}' },
])('%j is a sweep', async (event) => {
  for (const invoke of sweeping) await expect(invoke(event)).resolves.toBeDefined();
});

test.each([{ orderId: 'secret' }, { orderId: 'secret', data: {} }, 'secret', 17])(
  'the bare payload %j fails its invocation, after the sweep',
  async (event) => {
    const { record, message } = records.find((each) => each.message);
    await ingest({ Records: [record] });
    const handler = inboxHandlerFor(lambdaEngine)({ messageType: message.messageType, settings }, () => {});
    for (const invoke of [handler, ingest])
      await expect(invoke(event)).rejects.toThrow(/^(?!.*secret).*\{"sweep":true\}/);
    expect(await db.rows('inbox')).toMatchObject([{ state: 2 }]);
  },
);

test('the migrate function refuses batches of records', async () => {
  for (const event of [{ Records: [recordOf('{}')] }, { records: [] }, [recordOf('{}')]])
    await expect(migrateFor(adminEngine)({ settings })(event)).rejects.toThrow('was invoked with');
});
