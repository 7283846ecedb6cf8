import { expect, onTestFinished, test } from 'vitest';
import type { SqsRecord } from '../../../../shared/message/envelope/record.ts';
import { asAdmin } from '../../../support/database.ts';
import { receivingFunctions, recordOf } from '../../../support/engine/receiving.ts';

const { db, ingest } = await receivingFunctions();
const sql = (text: string) => asAdmin(db.url, (admin) => admin.query(text));
const dropTrigger = () => sql('DROP FUNCTION IF EXISTS public.refuse CASCADE');

/** Runs the statement for the message `a2`. */
async function createTrigger(statement: string, timing = 'NOT DEFERRABLE'): Promise<void> {
  await sql(`CREATE FUNCTION public.refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN ${statement}; RETURN NEW; END $$;
    CREATE CONSTRAINT TRIGGER refuse AFTER INSERT ON inbox_messages ${timing}
    FOR EACH ROW WHEN (NEW.external_message_id = 'a2') EXECUTE FUNCTION public.refuse()`);
  onTestFinished(dropTrigger);
}

/** Returns the ids that stay on the queue. An id's letter is its group. */
async function deliver(ids: readonly string[], queue = 'orders.fifo'): Promise<string[]> {
  const Records = ids.map((id) =>
    recordOf('{}', {
      messageId: id,
      eventSourceARN: `arn:aws:sqs:eu-central-1:1:${queue}`,
      attributes: { MessageGroupId: id.charAt(0) },
      messageAttributes: { 'relaybox-id': { stringValue: id }, 'relaybox-type': { stringValue: 'step' } },
    }),
  );
  const { batchItemFailures } = await ingest({ Records });
  return batchItemFailures.map(({ itemIdentifier }) => itemIdentifier);
}

async function stored(): Promise<unknown[]> {
  const rows = await db.rows('inbox', {}, { orderBy: ['sequence'] });
  return rows.map((row) => row.external_message_id);
}

const batch = ['a1', 'b1', 'a2', 'c1', 'a3', 'b2'];

test.each([
  ["RAISE 'no such tenant'", 'NOT DEFERRABLE'],
  ["RAISE 'no such tenant'", 'INITIALLY DEFERRED'],
  ["RAISE SQLSTATE 'U0001'", 'NOT DEFERRABLE'],
  ['INSERT INTO missing VALUES (1)', 'NOT DEFERRABLE'],
])('a row that a trigger refuses holds only its own group: %s, %s', async (statement, timing) => {
  await createTrigger(statement, timing);
  expect(await deliver(batch)).toEqual(['a2', 'a3']);
  expect(await stored()).toEqual(['a1', 'b1', 'c1', 'b2']);

  await dropTrigger();
  expect(await deliver(['a2', 'a3'])).toEqual([]);
  expect(await stored()).toEqual(['a1', 'b1', 'c1', 'b2', 'a2', 'a3']);
});

test('on a standard queue, it stays alone', async () => {
  await createTrigger("RAISE 'no such tenant'");
  expect(await deliver(batch, 'orders')).toEqual(['a2']);
});

test.each(['disk_full', 'lock_not_available', 'query_canceled'])(
  '%s ends the batch, although a trigger met it',
  async (condition) => {
    await createTrigger(`RAISE ${condition}`);
    expect(await deliver(batch)).toEqual(batch);
  },
);

test('a requeued record that a trigger refuses is Failed again, and the next one is read', async () => {
  await ingest({ Records: [recordOf('a2'), recordOf('b1')] });
  await db.update('inbox', { state: 0, processed_at_utc: null });
  await createTrigger("RAISE 'no such tenant'");
  await ingest({}, { mapping: ({ body }: SqsRecord) => ({ id: body, messageType: 'step', payload: {} }) });
  expect(await db.rows('inbox', {}, { orderBy: ['sequence'] })).toMatchObject([
    { state: 3, last_error: expect.stringContaining('no such tenant') },
    { state: 2 },
    { state: 0, external_message_id: 'b1' },
  ]);
});
