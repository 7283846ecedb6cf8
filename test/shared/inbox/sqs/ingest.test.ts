import { describe, expect, test } from 'vitest';
import { Deadline } from '../../../../shared/core/deadline.ts';
import { ingest } from '../../../../shared/inbox/sqs/ingest.ts';
import type { IngestResult, NewInboxRow } from '../../../../shared/inbox/store/store.ts';
import { UNREADABLE_TYPE } from '../../../../shared/message/envelope/names.ts';
import type { SqsRecord } from '../../../../shared/message/envelope/read.ts';
import { stopClock } from '../../../support/clock.ts';

const fifo = 'arn:aws:sqs:eu-central-1:1:orders.fifo';

/** A record of ours; its group is on FIFO only. */
function record(id: string, group?: string, body = '{}'): SqsRecord {
  return {
    messageId: `sqs-${id}`,
    body,
    attributes: { MessageGroupId: group },
    messageAttributes: {
      'relaybox-id': { stringValue: id },
      'relaybox-type': { stringValue: 'order.placed' },
    },
    eventSourceARN: group === undefined ? 'arn:aws:sqs:eu-central-1:1:orders' : fifo,
  };
}

/** A store that refuses a statement as long as one of its rows is in `refused`, as a database does. */
function store(refuses: (row: NewInboxRow) => string | object | undefined) {
  const statements: string[][] = [];
  const stored: NewInboxRow[] = [];
  return {
    statements,
    stored,
    async ingest(rows: readonly NewInboxRow[]): Promise<IngestResult[]> {
      statements.push(rows.map((row) => row.externalMessageId));
      for (const row of rows) {
        const code = refuses(row);
        if (typeof code === 'object') throw Object.assign(new Error('refused'), code);
        if (code !== undefined) throw Object.assign(new Error(`error ${code}`), { code });
      }
      stored.push(...rows);
      return rows.map(() => ({ added: true, differs: false }));
    },
  };
}

const who = { consumer: '', source: 'orders-service' };
const failures = (response: { batchItemFailures: { itemIdentifier: string }[] }) =>
  response.batchItemFailures.map(({ itemIdentifier }) => itemIdentifier);

describe('one bad row costs only itself', () => {
  test('a batch takes one statement if no row is refused, and an empty batch takes none', async () => {
    const one = store(() => undefined);
    expect(await ingest([record('1'), record('2')], { ...who, store: one })).toEqual({
      batchItemFailures: [],
    });
    expect(one.statements).toEqual([['1', '2']]);
    const none = store(() => undefined);
    expect(await ingest([], { ...who, store: none })).toEqual({ batchItemFailures: [] });
    expect(none.statements).toEqual([]);
  });

  test('a row that the database refuses is kept as an unreadable one, the others are stored', async () => {
    const one = store((row) => (row.externalMessageId === '3' ? '54000' : undefined));
    const records = ['1', '2', '3', '4', '5'].map((id) => record(id));
    expect(failures(await ingest(records, { ...who, store: one }))).toEqual([]);
    expect(one.stored.map((row) => row.externalMessageId).sort()).toEqual(['1', '2', '4', '5', 'sqs-3']);
    const kept = one.stored.find((row) => row.messageType === UNREADABLE_TYPE);
    expect(kept?.failedReason).toContain('the database refused it');
  });

  test('what can not be stored at all is reported, alone', async () => {
    const one = store((row) => (row.externalMessageId.endsWith('3') ? '22021' : undefined));
    const records = ['1', '2', '3', '4'].map((id) => record(id));
    expect(failures(await ingest(records, { ...who, store: one }))).toEqual(['sqs-3']);
    expect(one.stored.map((row) => row.externalMessageId).sort()).toEqual(['1', '2', '4']);
  });

  test('on FIFO, what comes later in the group of a record that was not stored is not stored either', async () => {
    const one = store((row) => (row.externalMessageId.endsWith('2') ? '22021' : undefined));
    const records = [
      record('1', 'a'),
      record('2', 'a'),
      record('3', 'b'),
      record('4', 'a'),
      record('5', 'b'),
    ];
    expect(failures(await ingest(records, { ...who, store: one }))).toEqual(['sqs-2', 'sqs-4']);
    expect(one.stored.map((row) => row.externalMessageId)).toEqual(['1', '3', '5']);
  });

  test('an unreadable record does not hold up its FIFO group', async () => {
    const one = store(() => undefined);
    const bad = { ...record('1', 'a', 'x'), messageAttributes: {} };
    expect(failures(await ingest([bad, record('2', 'a')], { ...who, store: one }))).toEqual([]);
    expect(one.stored.map((row) => row.failedReason !== null)).toEqual([true, false]);
  });
});

describe("a row that the application's own rule refuses", () => {
  const numbered = (length: number) => Array.from({ length }, (_, n) => record(String(n)));

  test.each([
    ['THROW on SQL Server', { code: 'EREQUEST', number: 50_001 }],
    ['ROLLBACK in a trigger on SQL Server', { code: 'EREQUEST', number: 3609 }],
    ['an uncaught error in a trigger on SQL Server', { number: 13_609, class: 16, procName: 'Audit' }],
    ['a right that a trigger lacks on SQL Server', { number: 229, class: 14, procName: 'Audit' }],
    ['a row security policy', { code: '42501', routine: 'ExecWithCheckOptions' }],
    ["a store that wraps its driver's error", { cause: { code: 'P0001' } }],
  ])('holds only its group: %s', async (_, error) => {
    const one = store((row) => (row.externalMessageId === '1' ? error : undefined));
    const records = [record('1', 'a'), record('2', 'b'), record('3', 'a')];
    expect(failures(await ingest(records, { ...who, store: one }))).toEqual(['sqs-1', 'sqs-3']);
    expect(one.stored.map((row) => row.externalMessageId)).toEqual(['2']);
  });

  test('lets the last group of a FIFO batch pass, behind nine refused ones', async () => {
    const one = store((row) => (row.externalMessageId === '9' ? undefined : 'P0001'));
    await ingest(
      [...'0123456789'].map((id) => record(id, id)),
      { ...who, store: one },
    );
    expect(one.stored.map((row) => row.externalMessageId)).toEqual(['9']);
  });

  test('takes few statements if the rule refuses all of a large batch', async () => {
    const one = store(() => 'P0001');
    expect(failures(await ingest(numbered(10_000), { ...who, store: one }))).toHaveLength(10_000);
    expect(one.statements.length).toBeLessThan(30);
  });

  test('is not searched for beyond the deadline, so what was stored is acknowledged', async () => {
    const skip = stopClock();
    const deadline = Deadline.in(25_000);
    const slow = store((row) => {
      if (row.externalMessageId !== '7') return undefined;
      skip(9_000);
      return 'P0001';
    });
    const response = await ingest(numbered(8), { ...who, store: slow, deadline });
    expect(failures(response)).toEqual(['sqs-4', 'sqs-5', 'sqs-6', 'sqs-7']);
    expect(deadline.remainingMs()).toBeGreaterThan(0);
  });
});

describe('what the database can not take now stays on the queue', () => {
  test.each([
    '57P01',
    '53300',
    '08006',
    '42P01',
    '25006',
    'ECONNREFUSED',
    'EPIPE',
    '42501',
    'P1001',
    { code: '53100', where: 'PL/pgSQL function audit()' },
    { number: 1222 },
    { number: 9002 },
    { number: 8622, class: 16, procName: '' },
    { number: 701, class: 17, procName: 'Audit' },
    { number: 1205, class: 13, procName: 'Audit' },
    { number: 1222, class: 16, procName: 'Audit' },
    { number: 3906, class: 16, procName: 'Audit' },
    {},
  ])('%j', async (code) => {
    const one = store(() => code);
    const records = ['1', '2', '3'].map((id) => record(id));
    expect(failures(await ingest(records, { ...who, store: one }))).toEqual(['sqs-1', 'sqs-2', 'sqs-3']);
    expect(one.statements).toHaveLength(1);
  });

  test('an outage in the middle of the halving reports what is not stored, and no more', async () => {
    let calls = 0;
    const one = store((row) => {
      if (row.externalMessageId === '1') calls++;
      return row.externalMessageId === '4' ? (calls > 1 ? '57P01' : '22021') : undefined;
    });
    const records = ['1', '2', '3', '4'].map((id) => record(id));
    expect(failures(await ingest(records, { ...who, store: one }))).toEqual(['sqs-3', 'sqs-4']);
    expect(one.stored.map((row) => row.externalMessageId)).toEqual(['1', '2']);
  });
});

describe('wakes', () => {
  test('go to the types that were added, once each, and never fail the batch', async () => {
    const woken: (readonly string[])[] = [];
    const wake = async (types: readonly string[]) => {
      woken.push(types);
      throw new Error('no queue');
    };
    const one = store(() => undefined);
    const bad = { ...record('3'), messageAttributes: {} };
    expect(failures(await ingest([record('1'), record('2'), bad], { ...who, store: one, wake }))).toEqual([]);
    expect(woken).toEqual([['order.placed']]);
  });

  test('duplicates cause no wake', async () => {
    let woken = 0;
    const wake = async () => void woken++;
    const duplicates = {
      ingest: async (rows: readonly NewInboxRow[]) => rows.map(() => ({ added: false, differs: false })),
    };
    await ingest([record('1')], { ...who, store: duplicates, wake });
    expect(woken).toBe(0);
  });
});

test('a message over the hop limit starts as Failed', async () => {
  const one = store(() => undefined);
  const hops = (id: string, count: string): SqsRecord => {
    const plain = record(id);
    return {
      ...plain,
      messageAttributes: { ...plain.messageAttributes, 'relaybox-hops': { stringValue: count } },
    };
  };
  await ingest([hops('1', '64'), hops('2', '65'), hops('3', 'junk')], { ...who, store: one });
  expect(one.stored.map((row) => row.failedReason)).toEqual([
    null,
    expect.stringContaining('hop count is 65'),
    null,
  ]);
  expect(one.stored.map((row) => row.messageType)).toEqual(['order.placed', 'order.placed', 'order.placed']);
});

test('ingest sizes its statements by messages, and accepts a listed type despite a space', async () => {
  const statements: number[] = [];
  const store = {
    findRows: async () => [],
    async ingest(rows: readonly NewInboxRow[]) {
      statements.push(rows.length);
      return rows.map(() => ({ added: true, differs: false }));
    },
  };
  await ingest(
    ['1', '2000', '600', '400', '1'].map((body, at) => ({ messageId: `${at}`, body })),
    {
      store,
      consumer: '',
      source: 's',
      messageTypes: ['a', ' b'],
      mapping: ({ messageId, body }) =>
        Array.from({ length: Number(body) }, (_, at) => ({
          id: `${messageId}.${at}`,
          messageType: 'b',
          payload: 1,
        })),
    },
  );
  expect(statements).toEqual([1, 2000, 1000, 1]);
});
