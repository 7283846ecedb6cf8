import { afterAll, beforeEach, expect, test, vi } from 'vitest';
import { Deadline } from '../../../../../shared/core/deadline.ts';
import { DatabaseUnavailable } from '../../../../../shared/core/errors.ts';
import type { FullInboxStore } from '../../../../../shared/inbox/store/store.ts';
import { StartLog } from '../../../../../shared/inbox/worker/limits/start-log.ts';
import { engine } from '../../../../support/engine/engine.ts';
import { type HandleOptions, handleTypes } from '../../../../support/handle-types.ts';
import { inboxRow } from '../../../../support/inbox-rows.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());
beforeEach(() => db.clear('inbox', 'keys', 'inboxLanes'));

const arrive = (messageType: string) => db.inbox.ingest([inboxRow({ messageType })]);

/** A run of the types a, b and c in a new process, and the types that it claimed. */
async function run(
  options: Partial<HandleOptions<unknown, unknown>> = {},
  methods: Partial<FullInboxStore> = {},
) {
  const { inbox } = db.instance();
  const claim = vi.fn(inbox.claim);
  const shared = { store: { ...inbox, claim, ...methods }, deadline: Deadline.in(60_000), handler() {} };
  const report = await handleTypes({ ...shared, ...options }, [...'abc']);
  return { ...report, asked: [...new Set(claim.mock.calls.map(([{ messageType }]) => messageType))].sort() };
}

test('only the types that have messages are claimed', async () => {
  await arrive('b');
  expect(await run()).toMatchObject({ handled: 1, workLeft: false, asked: ['b'] });
  expect(await run()).toMatchObject({ handled: 0, workLeft: false, asked: [] });
});

test('a message that arrives just after the survey is handled in the same run', async () => {
  await arrive('a');
  const handler = vi.fn().mockImplementationOnce(() => arrive('c'));
  expect(await run({ handler })).toMatchObject({ handled: 2, asked: ['a', 'c'] });
});

test('a message does not wait for a slow one of another type, and the poll claims no idle type', async () => {
  await arrive('a');
  const passed = Promise.withResolvers<void>();
  const handler = vi.fn(passed.resolve).mockImplementationOnce(() => arrive('c').then(() => passed.promise));
  expect(await run({ handler })).toMatchObject({ handled: 2, asked: ['a', 'c'] });
});

test.each([
  ['one type', ['a']],
  ['several types', ['a', 'b']],
])("with %s, a message that arrives at the end of a run's last job joins that run", async (_, types) => {
  await arrive('a');
  const { inbox } = db.instance();
  const polled = Promise.withResolvers<void>();
  const handler = vi.fn().mockImplementationOnce(() => polled.promise.then(() => arrive('a')));
  const surveyTypes = async (...given) => {
    const duringJob = handler.mock.calls.length > 0;
    return await inbox.surveyTypes(...given).finally(() => duringJob && polled.resolve());
  };
  const shared = { store: { ...inbox, surveyTypes }, deadline: Deadline.in(600_000), handler };
  const report = await handleTypes(shared, types);
  expect(report).toMatchObject({ handled: 2, workLeft: false });
});

test('a run ends although a due message is locked', async () => {
  await Promise.all([arrive('a'), arrive('b')]);
  const lock = await db.hold('inbox', { message_type: 'b' });
  expect(await run().finally(lock.release)).toMatchObject({ handled: 1, workLeft: false });
});

test('the last survey is handed on only if nothing happened after it', async () => {
  const [onLastSurvey, stop] = [vi.fn(), new AbortController()];
  await arrive('a');
  await run({ onLastSurvey, signal: stop.signal, handler: () => stop.abort() });
  expect(onLastSurvey).not.toHaveBeenCalled();
  await run({ onLastSurvey });
  expect(onLastSurvey).toHaveBeenCalledOnce();
});

test('a run that cannot start asks nothing, and reports work left', async () => {
  const surveyTypes = vi.fn();
  expect(await run({ signal: AbortSignal.abort() }, { surveyTypes })).toMatchObject({ workLeft: true });
  expect(surveyTypes).not.toHaveBeenCalled();
});

test("a single type on the application's own store is never surveyed", async () => {
  await arrive('a');
  const store = { ...db.instance().inbox, surveyTypes: vi.fn() };
  const options = { store, ownStore: true, messageType: 'a', deadline: Deadline.in(600_000), handler() {} };
  expect(await handleTypes(options)).toMatchObject({ handled: 1, workLeft: false });
  expect(store.surveyTypes).not.toHaveBeenCalled();
});

test('idle types record a new, changed or removed rate, and are otherwise left alone', async () => {
  const recorded = async () =>
    StartLog.asWritten(await db.inbox.readStarts({ consumer: '', messageType: 'c' }))?.rate;
  for (const rate of [{ max: 5, perSeconds: 1 }, { max: 9, perSeconds: 1 }, undefined]) {
    await run({ rate });
    expect(await recorded()).toEqual(rate);
    expect(await run({ rate })).toMatchObject({ asked: [] });
  }
});

test.each([
  ['has no survey', undefined],
  ['fails to survey', () => Promise.reject(new Error('no plan'))],
])('on a store that %s, each type claims for itself', async (_, surveyTypes) => {
  await arrive('b');
  expect(await run({}, { surveyTypes })).toMatchObject({ handled: 1, asked: ['a', 'b', 'c'] });
});

test('a survey that cannot reach the database ends the run, as a claim does', async () => {
  const surveyTypes = () => Promise.reject(new DatabaseUnavailable('The connection was refused'));
  await expect(run({}, { surveyTypes })).rejects.toThrow('The connection was refused');
});
