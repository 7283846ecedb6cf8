/** Schedules, through the functions and the test kit. */
import { afterAll, afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import * as z from 'zod';
import { defineMessages, type Message, type NewInboxMessage, Rejected } from '../../../../shared/index.ts';
import { readSettings } from '../../../../shared/lambda/settings/environment.ts';
import { cron, type Schedule } from '../../../../shared/schedule/index.ts';
import { testTools } from '../../../../shared/testing/index.ts';
import { cli } from '../../../support/cli.ts';
import {
  inboxBatchHandler,
  inboxHandler,
  ofEngine,
  openBox,
  startHandlers,
  withTransaction,
} from '../../../support/engine/box.ts';

const box = await openBox();
let runs: string[] = [];
beforeEach(async () => {
  runs = [];
  vi.useFakeTimers({ toFake: ['Date'], now: new Date('2035-01-01T12:00Z') });
  await box.reset();
});
afterEach(() => vi.useRealTimers());
afterAll(() => box.close());

const key = { messageType: 'digest', jobKey: 't1' };
const request: typeof withTransaction = (work) => withTransaction(work, { context: box.context() });
const add = (more: Partial<NewInboxMessage> = {}) =>
  request(({ inbox }) => inbox.add({ ...key, payload: { zone: 'UTC' }, repeat: true, ...more }));
const cancel = () => request(({ inbox }) => inbox.cancel(key));
const get = () => request(({ inbox }) => inbox.get(key));
const operator = (...words: string[]) => cli([...words, '--yes', '--url', box.url]);

const note = ({ scheduledAt }: Message) => void runs.push(String(scheduledAt?.toISOString().slice(8, 16)));
const atSeven = ({ zone }: { zone: string }) => cron('0 7 * * *', zone);
const digest = inboxHandler<{ zone: string }>({ messageType: 'digest', schedule: atSeven }, note);
const fixed = (schedule: Schedule) => inboxHandler({ messageType: 'digest', schedule }, note);

async function runAfter(time: Parameters<typeof box.advance>[0], handler = digest): Promise<string[]> {
  await box.advance(time);
  await box.runUntilIdle({ handlers: [handler] });
  return [...runs];
}

describe('a fixed schedule', () => {
  test('runs once for each time, however many instances start', async () => {
    for (const time of ['0s', '14h', '2h', '0s', '1d'] as const)
      await runAfter(time, fixed(cron('0 3 * * *', 'UTC')));
    expect(runs).toEqual(['02T03:00', '03T03:00']);
    expect(await box.received()).toMatchObject([{ payload: {} }, { payload: {} }]);
  });

  test('changes at a deployment, and makes up no earlier run', async () => {
    await runAfter('0s', fixed(cron('0 3 * * *', 'UTC')));
    const changed = fixed(cron('0 13 * * *', 'UTC'));
    expect([await runAfter('2h', changed), await runAfter('1d', changed)]).toEqual([[], ['02T13:00']]);
  });

  test('that counts from its last time keeps its rhythm through new instances', async () => {
    const everyTwoHours = { next: (last: Date) => new Date(+last + 7_200_000) };
    for (let step = 0; step < 7; step++) await runAfter(step === 0 ? '0s' : '45m', fixed(everyTwoHours));
    expect(runs.map((run) => run.slice(0, 5))).toEqual(['01T14', '01T16']);
  });

  test('that has no more times ends, and leaves the box idle', async () => {
    const time = new Date('2035-01-01T15:00Z');
    const once = fixed({ next: (last) => (last < time ? time : undefined) });
    for (const wait of ['0s', '1d', '1d'] as const) await runAfter(wait, once);
    expect(runs).toEqual(['01T15:00']);
  });

  test('starts again in a box that was reset', async () => {
    const nightly = fixed(cron('0 3 * * *', 'UTC'));
    await runAfter('0s', nightly);
    await box.reset();
    await runAfter('0s', nightly);
    expect(await runAfter('1d', nightly)).toEqual(['02T03:00']);
  });

  test('that cannot start fails the invocation, after the other messages have run', async () => {
    await request(({ inbox }) => inbox.add({ messageType: 'digest', payload: {} }));
    const rename = (from: string, to: string) =>
      box.query(
        ofEngine({
          postgres: `ALTER FUNCTION ${from} RENAME TO ${to}`,
          sqlserver: `EXEC sp_rename '${from}', '${to}'`,
        }),
      );
    await rename('relaybox_inbox_add', 'hidden');
    onTestFinished(async () => void (await rename('hidden', 'relaybox_inbox_add')));
    await expect(fixed(cron('0 3 * * *', 'UTC'))({}, box.context())).rejects.toThrow('relaybox_inbox_add');
    expect(runs).toHaveLength(1);
  });

  test('runs on a host', async () => {
    vi.useRealTimers();
    const settings = readSettings({ RELAYBOX_DATABASE_URL: box.url });
    const schedule = { next: (last: Date) => new Date(+last + 100) };
    const handler = inboxHandler({ messageType: 'digest', schedule, settings }, note);
    const host = await startHandlers({ handlers: [handler], stopOnSignals: false });
    onTestFinished(() => host.stop());
    await expect.poll(() => runs.length, { timeout: 60_000 }).toBeGreaterThan(1);
  });
});

describe("a key's schedule", () => {
  test('merges missed times into a run for the latest, also if it is added again meanwhile', async () => {
    await add();
    await runAfter('0s');
    await box.advance('3d');
    await add();
    expect([await runAfter('0s'), await runAfter('1d')]).toEqual([['04T07:00'], ['04T07:00', '05T07:00']]);
  });

  test('takes a new zone without a run for a time that has passed there', async () => {
    await add();
    await runAfter('0s');
    await runAfter('11h');
    await add({ payload: { zone: 'Asia/Tokyo' } });
    expect([await runAfter('0s'), await runAfter('1d')]).toEqual([[], ['02T22:00']]);
  });

  test.each([false, true])(
    'owes the run of a time that has come, even to a new zone (broken: %s)',
    async (breaks) => {
      await add();
      await runAfter('0s');
      await box.advance('20h');
      if (breaks)
        await runAfter(
          '0s',
          inboxHandler({ messageType: 'digest', schedule: () => atSeven({ zone: 'Mars' }) }, note),
        );
      for (const zone of ['America/New_York', 'Asia/Tokyo']) await add({ payload: { zone } });
      expect([await runAfter('0s'), await runAfter('15h')]).toEqual([['02T07:00'], ['02T07:00', '02T22:00']]);
    },
  );

  test('goes on after a Failed run, and a requeue after a cancel does not restart it', async () => {
    let isFixed = false;
    const handler = inboxHandler({ messageType: 'digest', schedule: atSeven }, (message) => {
      if (message.scheduledAt.getUTCDate() === 2 && !isFixed) throw new Rejected('a bug');
      note(message);
    });
    await add();
    for (const _ of [1, 2]) await runAfter('1d', handler);
    expect(await cancel()).toBe('cancelled');
    isFixed = true;
    await operator('requeue', '--all', '--type', 'digest');
    for (const _ of [1, 2]) await runAfter('1d', handler);
    expect(runs).toEqual(['03T07:00', '02T07:00']);
  });

  test.each([
    ['later', 9, ['02T09:00', '03T09:00']],
    ['earlier', 5, ['02T07:00', '03T05:00']],
  ])('runs once on the day on which a release moves it to a %s hour', async (_, hour, expected) => {
    const moved = inboxHandler(
      { messageType: 'digest', schedule: () => cron(`0 ${hour} * * *`, 'UTC') },
      note,
    );
    await add();
    await runAfter('0s');
    for (const time of ['20h', '2h', '1d'] as const) await runAfter(time, moved);
    expect(runs).toEqual(expected);
  });

  test('keeps one id and one row through runs and changes, and ends by that id', async () => {
    const { id } = await add();
    for (const _ of [1, 2]) await runAfter('1d');
    const again = { ...key, payload: { zone: 'Asia/Tokyo' }, repeat: true };
    expect(await request(({ inbox }) => inbox.add([again, again]))).toEqual(
      Array(2).fill({ id, added: true }),
    );
    const count = ofEngine({
      postgres: 'SELECT count(*)::int AS n FROM inbox_messages',
      sqlserver: 'SELECT COUNT(*) AS n FROM InboxMessages',
    });
    expect(await box.query(count)).toEqual([{ n: runs.length + 1 }]);
    expect(await request(({ inbox }) => inbox.cancel({ id }))).toBe('cancelled');
    expect(await runAfter('2d')).toEqual(['02T07:00', '03T07:00']);
  });

  test('is not ended by the id of an earlier one that has run out', async () => {
    const over = inboxHandler({ messageType: 'digest', schedule: () => ({ next: () => undefined }) }, note);
    const { id } = await add();
    await runAfter('0s', over);
    await add();
    expect(await request(({ inbox }) => inbox.cancel({ id }))).toBe('too-late');
    expect(await runAfter('1d')).toEqual(['02T07:00']);
  });

  test.each([
    ['a cancel', cancel, [], []],
    ['an add', () => add({ payload: { zone: 'Asia/Tokyo' } }), ['02T07:00'], ['02T22:00']],
    [
      'a cancel and an add',
      () => cancel().then(() => add({ payload: { zone: 'Asia/Tokyo' } })),
      [],
      ['02T22:00'],
    ],
  ])('follows %s that comes while a worker holds it', async (_, change, first, later) => {
    const changes = [change];
    const validate = async (value: unknown) => {
      await changes.pop()?.();
      return { value };
    };
    const schema = { '~standard': { version: 1, vendor: 'own', validate } } as const;
    const handler = inboxHandler({ messageType: 'digest', schema, schedule: atSeven }, note);
    await add();
    expect(await runAfter('1d', handler)).toEqual(first);
    expect(await runAfter('1d', handler)).toEqual([...first, ...later]);
    expect((await get())?.nextAt === undefined).toBe(later.length === 0);
  });

  test('that is broken is reported once, and owes its run even if it is added again', async () => {
    let isBroken = false;
    const schedule = (payload: { zone: string }) => atSeven(isBroken ? { zone: 'Mars' } : payload);
    const handler = inboxHandler({ messageType: 'digest', schedule }, note);
    await add();
    await runAfter('0s', handler);
    isBroken = true;
    for (const time of ['20h', '2h', '2h'] as const) await runAfter(time, handler);
    await add();
    await runAfter('0s', handler);
    expect(await box.failed()).toMatchObject([
      { ...key, outcome: 'failed', reason: expect.stringMatching(/digest for the key "t1".*Mars/) },
    ]);
    expect(box.logs.filter(({ event }) => event === 'MessageFailed')).toHaveLength(1);
    isBroken = false;
    expect(await runAfter('1h', handler)).toEqual(['02T07:00']);
    expect(await box.failed()).toEqual([]);
  });

  test('that a release has broken for a moment is back a minute after the rollback', async () => {
    const broken = inboxHandler({ messageType: 'digest', schedule: () => atSeven({ zone: 'Mars' }) }, note);
    await add();
    await runAfter('0s');
    await runAfter('19h', broken);
    expect(await get()).toMatchObject({ schedule: 'broken' });
    expect(await runAfter('1m')).toEqual(['02T07:00']);
  });

  test.each([
    ['a fixed schedule', () => fixed(cron('0 0 1 6 *', 'UTC')), 'must be a function'],
    [
      'a schema that refuses it',
      () =>
        inboxHandler(
          { messageType: 'digest', schema: z.null(), schedule: () => cron('* * * * *', 'UTC') },
          note,
        ),
      'schema',
    ],
    [
      'a function without a result',
      () => inboxHandler({ messageType: 'digest', schedule: (() => {}) as never }, note),
      'must return a schedule',
    ],
  ])('that meets %s says so, and can be cancelled', async (_, handler, words) => {
    await add();
    expect(await runAfter('1d', handler())).toEqual([]);
    expect(await box.failed()).toMatchObject([{ reason: expect.stringContaining(words) }]);
    expect([await cancel(), await get()]).toEqual(['cancelled', undefined]);
  });

  test('has a status before and after its first run', async () => {
    await add();
    expect(await get()).toMatchObject({ state: 'waiting', schedule: 'saved', nextAt: expect.any(Date) });
    await runAfter('0s');
    expect(await get()).toMatchObject({
      schedule: 'planned',
      state: 'waiting',
      attempts: 0,
      nextAt: new Date('2035-01-02T07:00Z'),
    });
    await runAfter('1d');
    expect(await get()).toMatchObject({
      state: 'processed',
      schedule: 'planned',
      nextAt: new Date('2035-01-03T07:00Z'),
    });
  });

  test('is neither started nor ended by a replay', async () => {
    const member = inboxHandler({ messageType: 'member' }, ({ payload }, { inbox }) =>
      payload === 'joined'
        ? inbox.add({ ...key, payload: { zone: 'UTC' }, repeat: true })
        : inbox.cancel(key),
    );
    const replay = (id: string) =>
      operator('replay', id, '--reason', 'a fix').then(() => runAfter('0s', member));
    for (const payload of ['joined', 'left']) await box.deliver(member, 'member', payload);
    const [joined, left] = await box.query<{ id: string }>(
      ofEngine({
        postgres: "SELECT id FROM inbox_messages WHERE message_type = 'member' ORDER BY sequence",
        sqlserver: "SELECT Id AS id FROM InboxMessages WHERE MessageType = 'member' ORDER BY Sequence",
      }),
    );
    await replay(joined.id);
    expect(await get()).toBeUndefined();
    await add();
    await replay(left.id);
    expect(await runAfter('1d')).toEqual(['02T07:00']);
  });

  test('runs in a batch handler, with a catalogue, headers and a consumer', async () => {
    const messages = defineMessages({ digest: { schema: z.object({ zone: z.string() }) } });
    const batches: Message[][] = [];
    const handler = inboxBatchHandler(
      { messages, messageType: 'digest', consumer: 'mail', schedule: atSeven },
      (all) => void batches.push(all),
    );
    const more = { consumer: 'mail', headers: { tenant: 'a' }, correlationId: 'c' };
    for (const jobKey of ['t1', 't2']) await add({ jobKey, ...more });
    await runAfter('1d', handler);
    expect(
      batches
        .flat()
        .map(({ jobKey, headers, correlationId }) => [jobKey, headers, correlationId])
        .sort(),
    ).toEqual(['t1', 't2'].map((jobKey) => [jobKey, { tenant: 'a' }, 'c']));
  });
});

test('a keyed job without repeat is Failed unrun and without onFailed, and one without a key runs once', async () => {
  const onFailed = vi.fn();
  const handler = inboxHandler({ messageType: 'digest', schedule: atSeven, onFailed }, note);
  await add({ repeat: false });
  await request(({ inbox }) => inbox.add({ messageType: 'digest', payload: {} }));
  for (const _ of [1, 2]) await runAfter('1d', handler);
  expect([runs.length, onFailed.mock.calls]).toEqual([1, []]);
  expect(await box.failed()).toMatchObject([
    { jobKey: 't1', reason: expect.stringContaining('repeat: true') },
  ]);
});

test("deliver makes a schedule's run", async () => {
  await box.deliver(digest, 'digest', {}, { jobKey: 't1', scheduledAt: new Date('2035-05-05T07:00Z') });
  expect(runs).toEqual(['05T07:00']);
});

test('deliver leaves the schedule of its key alone', async () => {
  await add();
  await box.deliver(digest, 'digest', {}, { jobKey: 't1', scheduledAt: new Date('2035-05-05T07:00Z') });
  expect(await runAfter('1d')).toEqual(['05T07:00', '02T07:00']);
});

test('schedules go by a Date that is set back after the box was made', async () => {
  vi.setSystemTime(new Date('2020-06-10T12:00Z'));
  await add();
  expect(await runAfter('1d')).toEqual(['11T07:00']);
});

test("a sender's message of the schedules' type starts no schedule", async () => {
  const values = `'shop', '1', 'relaybox.schedule:digest', '{"zone":"UTC"}'`;
  await box.query(
    ofEngine({
      postgres: `INSERT INTO inbox_messages (id, source, external_message_id, message_type, payload, created_at_utc)
        VALUES (gen_random_uuid(), ${values}, now())`,
      sqlserver: `INSERT INTO InboxMessages (Id, Source, ExternalMessageId, MessageType, Payload, CreatedAtUtc)
        VALUES (NEWID(), ${values}, SYSUTCDATETIME())`,
    }),
  );
  for (const _ of [1, 2]) await runAfter('1d');
  expect(runs).toEqual([]);
});

test.each([
  ['repeat', { repeat: '0 7 * * *' }],
  ['delaySeconds', { delaySeconds: 5 }],
  ['sendAt', { sendAt: new Date() }],
  ['maxRetries', { maxRetries: 1 }],
  ['postpone', { postpone: false }],
  ['messageType', { messageType: 'x'.repeat(170) }],
  ['messageType', { messageType: 'relaybox.schedule:digest', repeat: false }],
])('an add is refused for its %s: %o', async (field, more) => {
  await expect(add(more as object)).rejects.toMatchObject({ name: 'MessageRefused', field });
});

test('a handler refuses a text as its schedule, and a type that is too long for one', () => {
  expect(() => fixed('0 3 * * *' as never)).toThrow("from 'relaybox/schedule'");
  expect(() => inboxHandler({ messageType: 'x'.repeat(170), schedule: atSeven }, note)).toThrow(
    'at most 169',
  );
});

test('testTools lists, finds and cancels a schedule under its own type', async () => {
  const { inbox, received } = testTools();
  const { id } = await inbox.add({ ...key, payload: 1, repeat: true });
  expect(await inbox.add({ ...key, payload: 2, repeat: true })).toEqual({ id, added: true });
  expect(received()).toMatchObject([{ ...key, payload: 2 }]);
  expect(await inbox.get(key)).toMatchObject({
    state: 'waiting',
    schedule: 'saved',
    nextAt: expect.any(Date),
  });
  expect([await inbox.cancel(key), await inbox.get(key)]).toEqual(['cancelled', undefined]);
});
