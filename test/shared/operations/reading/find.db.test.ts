import { expect, it, vi } from 'vitest';
import { operate } from '../../../../shared/operations/operate.ts';
import { pagesOf } from '../../../../shared/operations/requests/pages.ts';
import type { FindResponse } from '../../../../shared/operations/responses/index.ts';
import { daysAgo } from '../../../support/engine/values.ts';
import { ADDRESS, erasing, payload } from '../changing/erase/world.ts';

const { db, ask, erase } = await erasing();
const boxes = ['inbox', 'outbox'] as const;
const ended = (days: number, state = 2) => ({ state, processed_at_utc: daysAgo(days), payload });
const failed = (days: number) => ({ ...ended(days, 3), last_error: 'it threw' });

function pages(request: object = {}): Promise<FindResponse[]> {
  return Array.fromAsync(
    pagesOf((after) => ask({ command: 'find', containing: ADDRESS, ...request, after })),
  );
}

async function found(request: object = {}): Promise<string[]> {
  return (await pages(request)).flatMap(({ messages }) => messages.map(({ id }) => id)).sort();
}

it.for([1, 3, 50])('finds each message once, in every state of both boxes, %i at a time', async (limit) => {
  const states = [
    { payload, created_at_utc: daysAgo(90) },
    { payload, next_attempt_at_utc: daysAgo(-1) },
    failed(90),
    failed(0.1),
    ended(0.2),
    ended(0.3),
    { ...ended(0.4, 4), last_error: 'discarded' },
  ];
  const ids: string[] = [];
  for (const box of boxes) {
    for (const columns of states) {
      ids.push(await db.insert(box, columns));
      await db.insert(box, { ...columns, payload: '"bob@example.com"' });
    }
  }
  expect(await found({ limit })).toEqual(ids.sort());
});

it('matches what erase matches', async () => {
  for (const columns of [
    { payload: '"JANE%40Example.com"' },
    { payload: '"jane\\u0040example.com"' },
    { headers: JSON.stringify({ to: ADDRESS }) },
    { state: 4, last_error: `${'x'.repeat(600)} ${ADDRESS}` },
    { correlation_id: ADDRESS },
    { external_message_id: ADDRESS },
    {},
  ])
    await db.insert('inbox', { ...ended(0.1), payload: '{}', ...columns });
  const { changed } = await erase({ all: true, containing: ADDRESS, dryRun: true });
  expect(changed).toHaveLength(6);
  expect(await found()).toEqual(changed.map(({ id }) => id).sort());
});

it('takes a text that is too short to erase by', async () => {
  const id = await db.insert('inbox', { payload: '{"name":"田中"}' });
  await db.insert('inbox', { payload });
  for (const containing of ['田中', '田']) {
    expect(await found({ containing })).toEqual([id]);
    await expect(erase({ all: true, containing, dryRun: true })).rejects.toThrow('at least 3 characters');
  }
});

it('takes the comma of a pasted line for no mistake, while erase warns of it', async () => {
  const containing = '  "orderId": 2004,';
  expect(await ask({ command: 'find', containing })).not.toHaveProperty('warnings');
  expect((await erase({ all: true, containing, dryRun: true })).warnings).toHaveLength(1);
});

it('finds a message by its own id, also as the console shortens it', async () => {
  const id = await db.insert('outbox', ended(0.1));
  await db.insert('outbox', ended(0.1));
  for (const containing of [id.toUpperCase(), `…${id.slice(-12)}`])
    expect(await found({ containing })).toEqual([id]);
});

it('searches one day of finished messages, or the given period, and says how far it got', async () => {
  const today = await db.insert('inbox', ended(0.5));
  const earlier = await db.insert('inbox', ended(2.5));
  expect(await found()).toEqual([today]);
  expect(await found({ since: 3 * 86_400 })).toEqual([today, earlier].sort());
  expect(await found({ until: 2 * 86_400 })).toEqual([earlier]);
  const steps = await pages({ box: 'inbox', since: '2020-01-01T02:00:00+02', limit: 1 });
  const first = steps.find(({ messages }) => messages.length > 0);
  expect(first?.searchedTo).toBe(first?.messages[0]?.endedAt);
  expect(steps.at(-1)?.searchedTo).toBe('2020-01-01T00:00:00.000Z');
});

it.for([{ payload }, failed(1), ended(0.1)])('keeps to a box or a lane (%#)', async (columns) => {
  const sent = await db.insert('outbox', { ...columns, destination: 'a', message_type: 'x' });
  const other = await db.insert('outbox', { ...columns, destination: 'b', message_type: 'y' });
  const received = await db.insert('inbox', { ...columns, message_type: 'x' });
  const copy = await db.insert('inbox', { ...columns, message_type: 'x', consumer: 'audit' });
  for (const containing of [ADDRESS, undefined]) {
    expect(await found({ containing, box: 'outbox' })).toEqual([sent, other].sort());
    expect(await found({ containing, destination: 'a' })).toEqual([sent]);
    expect(await found({ containing, box: 'outbox', messageType: 'y' })).toEqual([other]);
    expect(await found({ containing, messageType: 'x' })).toEqual([received]);
    expect(await found({ containing, consumer: 'audit' })).toEqual([copy]);
  }
});

it('reads large payloads a few at a time, and misses none', async () => {
  const large = { ...ended(0.1), payload: JSON.stringify('x'.repeat(1_000_000) + ADDRESS) };
  for (let count = 0; count < 12; count++) await db.insert('inbox', large);
  using scan = vi.spyOn(db.operations, 'scan');
  expect(await found()).toHaveLength(12);
  expect(Math.max(...scan.mock.settledResults.map(({ value }) => value.length))).toBeLessThan(10);
});

it('logs each search, and keeps the text out of the log and the payload out of the answer', async () => {
  await db.insert('inbox', { payload });
  const logger = { info: vi.fn() };
  const request = { command: 'find', containing: ADDRESS, by: 'support' };
  const answer = await operate(db.operations, request, { logger, readOnly: true });
  expect(logger.info.mock.calls).toMatchObject([
    ['Operator action', { command: 'find', by: 'support', selection: { containing: '[hidden]' } }],
  ]);
  expect(JSON.stringify([answer, logger.info.mock.calls])).not.toContain('jane');
});

it('logs the dry run of an erasure as a search, which changed nothing', async () => {
  const id = await db.insert('inbox', { ...ended(0.1), payload });
  const logger = { info: vi.fn() };
  const request = {
    command: 'erase',
    all: true,
    containing: ADDRESS,
    dryRun: true,
    by: 'support',
    reason: 'a look',
  };
  await operate(db.operations, request, { logger, readOnly: true });
  expect(logger.info.mock.calls).toMatchObject([
    ['Operator action', { dryRun: true, by: 'support', rowIds: [id], changed: 0 }],
  ]);
  expect(JSON.stringify(logger.info.mock.calls)).not.toContain('jane');
});

it.for([
  [{ containing: ' “ ” ' }, 'more than spaces and quotes'],
  [{ containing: `${ADDRESS}\0` }, 'NUL'],
  [{ containing: null, since: 60 }, 'containing is missing'],
  [{ after: 'nonsense' }, 'The cursor must come from'],
  [{ box: 'inbox', destination: 'orders' }, 'only to the outbox'],
] as const)('refuses %j without quoting the text', async ([fields, reason]) => {
  const refusal = await ask({ command: 'find', containing: ADDRESS, ...fields }).catch(String);
  expect(refusal).toContain(reason);
  expect(refusal).not.toContain('ja');
});

it('lists the latest messages without a text, and logs nothing', async () => {
  const ids = [
    await db.insert('outbox', failed(1)),
    await db.insert('inbox', { created_at_utc: daysAgo(2) }),
    await db.insert('inbox', failed(3)),
    await db.insert('outbox', ended(4)),
  ];
  await db.insert('inbox', ended(5));
  const logger = { info: vi.fn() };
  const answer = await operate(db.operations, { command: 'find', limit: 4 }, { logger });
  expect(answer).toMatchObject({ messages: ids.map((id) => ({ id })) });
  expect(logger.info).not.toHaveBeenCalled();
});
