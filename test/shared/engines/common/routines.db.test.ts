import { afterAll, beforeEach, describe, expect, it } from 'vitest';
import { newId } from '../../../../shared/index.ts';
import { engine } from '../../../support/engine/engine.ts';
import { operatingOn } from '../../../support/engine/operations.ts';
import type { TestTx } from '../../../support/engine/test-engine.ts';
import { until } from '../../../support/until.ts';

const db = await engine.createDatabase();
beforeEach(() => db.clear());
afterAll(() => db.drop());

const usual = { destination: 'orders', message_type: 'order.placed', payload: '{"orderId":"1"}' };

/** Calls `relaybox_add`, and returns the id that it added. */
async function addWithin(tx: TestTx, fields: Record<string, unknown>): Promise<unknown> {
  const given = { ...usual, ...fields };
  const list = (pass: (name: string, place: number) => string) =>
    Object.keys(given).map((name, index) => pass(name, index + 1));
  const text = {
    postgres: `SELECT relaybox_add(${list((name, place) => `${name} => $${place}`)}) AS id`,
    sqlserver: `DECLARE @added UNIQUEIDENTIFIER;
      EXEC relaybox_add ${list((name, place) => `@${name} = @p${place}`)}, @added_id = @added OUTPUT;
      SELECT LOWER(CONVERT(NVARCHAR(36), @added)) AS [id];`,
  };
  const [row] = await db.sqlWithin(tx, text, Object.values(given));
  return row?.['id'];
}

/** The same, in a transaction of its own. */
async function add(fields: Record<string, unknown> = {}): Promise<unknown> {
  const { tx, commit, rollback } = await db.begin();
  try {
    const added = await addWithin(tx, fields);
    await commit();
    return added;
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

describe('an id that belongs to another type or destination', () => {
  const { ask } = operatingOn(db);
  const id = newId();
  const paid = { id, message_type: 'order.paid' };
  const failed = () => db.rows('outbox', { state: 3 });

  it.each([
    { message_type: 'order.paid' },
    { message_type: 'Order.Placed' },
    { message_type: 'order.placed ' },
    { destination: 'billing' },
    { destination: 'Orders' },
  ])('is stored once as Failed, without its key: %j', async (other) => {
    const fields = { id, partition_key: '1', correlation_id: 'c', headers: '{"tenant":"a"}', max_retries: 3 };
    await add(fields);
    const [first] = await db.rows('outbox');
    expect([await add({ ...fields, ...other }), await add({ ...fields, ...other })]).toEqual([null, null]);
    expect(await db.rows('outbox', { state: 0 })).toEqual([first]);
    expect(await failed()).toMatchObject([
      {
        ...usual,
        ...other,
        id: expect.stringMatching(/^\w{8}-\w{4}-8\w{3}-8\w{3}-\w{12}$/),
        partition_key: null,
        correlation_id: 'c',
        headers: first?.headers,
        max_retries: 3,
        processed_at_utc: expect.anything(),
        last_error: expect.stringContaining(
          `its id ${id} belongs to a message of the type order.placed for orders.`,
        ),
      },
    ]);
  });

  it('gives each id, type and destination a row of its own', async () => {
    for (const each of [id, newId()]) {
      await add({ id: each });
      await add({ id: each, destination: 'a', message_type: 'bc' });
      await add({ id: each, destination: 'ab', message_type: 'c' });
    }
    expect(await failed()).toHaveLength(4);
  });

  it.each([
    ['commit', [0, 3]],
    ['rollback', [0]],
  ] as const)("waits for the first message's %s", async (end, states) => {
    const first = await db.begin();
    await addWithin(first.tx, { id });
    const others = Promise.all([add(paid), add(paid)]);
    await until(db.waiting, (sessions) => sessions === 2);
    await first[end]();
    await others;
    expect((await db.rows('outbox')).map(({ state }) => state).sort()).toEqual(states);
  });

  it('shows in the status and to the doctor, even for a destination that no relay knows', async () => {
    await add({ id });
    await add({ id, destination: 'billing' });
    const { lanes } = await ask({ command: 'status' });
    expect(lanes.find(({ failed }) => failed.count === 1)?.lane).toMatchObject({ destination: 'billing' });
    expect(JSON.stringify(await ask({ command: 'doctor' }))).toContain('billing has 1 Failed message');
  });

  it('stays discarded after a repeat', async () => {
    await add({ id });
    await add(paid);
    await ask({
      command: 'discard',
      ids: (await failed()).map((row) => row.id),
      by: 'Ada',
      reason: 'a repeat',
    });
    await add(paid);
    expect((await db.rows('outbox')).map(({ state }) => state)).toEqual([0, 4]);
  });

  it.each([{}, { payload: '{"orderId":"2"}' }])(
    'keeps its time through a requeue with %j',
    async (change) => {
      await add({ id, delay_seconds: 3_600 });
      await add({ ...paid, delay_seconds: 3_600 });
      const ids = (await failed()).map((row) => row.id);
      await ask({ command: 'requeue', ids, by: 'Ada', reason: 'a new one', ...change });
      const requeued = { state: 0, message_type: 'order.paid' };
      expect(await db.secondsLeft('outbox', 'next_attempt_at_utc', requeued)).toEqual([
        expect.closeTo(3_600, -2),
      ]);
      expect(await db.rows('outbox', requeued)).toMatchObject([{ last_error: null }]);
    },
  );
});

describe('the header relaybox-tenant', () => {
  const of = (tenant: unknown, others = {}) => ({
    headers: JSON.stringify({ 'relaybox-tenant': tenant, ...others }),
  });

  it('becomes the tenant, and is not stored as a header', async () => {
    for (const fields of [of('Müller & Söhne', { tenant: 'own' }), of('a'), of(null)]) await add(fields);
    expect((await db.rows('outbox')).map(({ tenant, headers }) => [tenant, headers])).toEqual([
      ['Müller & Söhne', { tenant: 'own' }],
      ['a', null],
      [null, null],
    ]);
  });

  it("stores another tenant's id once as Failed, and skips a repeat with or without the tenant", async () => {
    const id = newId();
    for (const tenant of ['a', 'a', null, 'A', 'b', 'b']) await add({ id, ...of(tenant) });
    const last_error = expect.stringContaining(`its id ${id} belongs to another tenant.`);
    expect(await db.rows('outbox')).toMatchObject([
      { id, tenant: 'a', state: 0 },
      { tenant: 'A', state: 3, last_error },
      { tenant: 'b', state: 3, last_error },
    ]);
  });

  it.each([7, '', 't'.repeat(201), 'a ', '\u00a0a', 'a\u0007b', 'undefined', 'a:[object Object]'])(
    'raises for a tenant that outbox.add refuses (%#)',
    async (tenant) => {
      await expect(add(of(tenant))).rejects.toThrow('relaybox_add: the header relaybox-tenant must be');
    },
  );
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
  ['headers', '1'],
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
