/** A producer may use `textPayload` before the relay and the receivers are upgraded. */
import { createRequire } from 'node:module';
import { afterAll, expect, inject, test } from 'vitest';
import { textPayload } from '../../shared/index.ts';
import { closeConnections, withTransaction } from '../../shared/lambda/postgres/index.ts';
import { createMigratedDatabase } from '../support/migrated.ts';
import { testTextOnTheWire } from '../support/text-payloads.ts';

const release = inject('builds').find(({ version }) => version === '0.8.0');
const require = createRequire(`${release?.folder}/package.json`);
const earlier = require('relaybox/postgres/lambda');

const db = await createMigratedDatabase();
afterAll(async () => {
  await Promise.all([closeConnections(), earlier.closeConnections()]);
  await db.drop();
});

await testTextOnTheWire(db.url, { ...earlier, withTransaction });

test('the outbox of 0.8.0 refuses a text payload, instead of adding quotes', async () => {
  const { outbox } = require('relaybox/testing').testTools();
  const adding = outbox.add({ destination: 'erp', messageType: 'placed', payload: textPayload('order-17') });
  await expect(adding).rejects.toMatchObject({ code: 'RELAYBOX_MESSAGE_REFUSED' });
});
