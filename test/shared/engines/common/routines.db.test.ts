import { afterAll, beforeEach, expect, it } from 'vitest';
import { newId } from '../../../../shared/index.ts';
import { engine } from '../../../support/engine/engine.ts';

const db = await engine.createDatabase();
beforeEach(() => db.clear());
afterAll(() => db.drop());

const usual = { destination: 'orders', message_type: 'order.placed', payload: '{"orderId":"1"}' };

/** Calls `relaybox_add` in a transaction of its own, and returns the id that it added. */
async function add(fields: Record<string, unknown> = {}): Promise<unknown> {
  const given = { ...usual, ...fields };
  const list = (pass: (name: string, place: number) => string) =>
    Object.keys(given).map((name, index) => pass(name, index + 1));
  const text = {
    postgres: `SELECT relaybox_add(${list((name, place) => `${name} => $${place}`)}) AS id`,
    sqlserver: `DECLARE @added UNIQUEIDENTIFIER;
      EXEC relaybox_add ${list((name, place) => `@${name} = @p${place}`)}, @added_id = @added OUTPUT;
      SELECT LOWER(CONVERT(NVARCHAR(36), @added)) AS [id];`,
  };
  const { tx, commit, rollback } = await db.begin();
  try {
    const [row] = await db.sqlWithin(tx, text, Object.values(given));
    await commit();
    return row?.['id'];
  } finally {
    await rollback();
  }
}

it('writes the row that outbox.add writes', async () => {
  const id = await add({ partition_key: '1', correlation_id: 'c', headers: '{"tenant":"a"}' });
  const fields = { partitionKey: '1', correlationId: 'c', headers: { tenant: 'a' } };
  await db.add([
    { destination: 'orders', messageType: 'order.placed', payload: { orderId: '1' }, ...fields },
  ]);
  const [bySql, byCode] = await db.rows('outbox');
  expect(bySql).toEqual({ ...byCode, id, sequence: expect.anything(), created_at_utc: expect.anything() });
});

it('adds an id once', async () => {
  const id = newId();
  expect([await add({ id }), await add({ id })]).toEqual([id, null]);
  expect(await db.count('outbox')).toBe(1);
});

it('schedules a message', async () => {
  await add({ delay_seconds: 3_600 });
  await add({ send_at: new Date(Date.now() + 3_600_000).toJSON() });
  await add({ send_at: '2001-01-01T00:00:00Z' });
  const hour = expect.closeTo(3_600, -2);
  expect(await db.secondsLeft('outbox', 'next_attempt_at_utc')).toEqual([hour, hour, null]);
});

it.each<[string, unknown, object?]>([
  ['destination', null],
  ['destination', 'two words'],
  ['message_type', ''],
  ['message_type', 'relaybox.unreadable'],
  ['message_type', 'a\u0007'],
  ['payload', null],
  ['payload', JSON.stringify('x'.repeat(1_000_000))],
  ['partition_key', 'k'.repeat(201)],
  ['correlation_id', ''],
  ['headers', '[]'],
  ['headers', '{"n":1}'],
  ['headers', '{"Relaybox-Id":"x"}'],
  ['delay_seconds', -1],
  ['delay_seconds', 1, { partition_key: 'k' }],
  ['send_at', '2999-01-01T00:00:00Z'],
  ['max_retries', -1],
])('raises for a bad %s (%#)', async (name, value, others = {}) => {
  await expect(add({ [name]: value, ...others })).rejects.toThrow(new RegExp(`relaybox_add: .*${name}`));
});

it.each(['', 'not json', '{"a":'])('raises for the payload %j', async (payload) => {
  await expect(add({ payload })).rejects.toThrow(/json/i);
});
