/** The error that aborted a transaction is never lost, even if the application has caught it. */
import { afterAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { Rejected } from '../../../shared/core/errors.ts';
import { withCauses } from '../../../shared/core/values.ts';
import {
  closeConnections,
  type HandlerContext,
  sqsConsumer,
  withTransaction,
} from '../../../shared/lambda/postgres/index.ts';
import { readSettings } from '../../../shared/lambda/settings/environment.ts';
import { patternOf } from '../../../shared/operations/wording/reasons.ts';
import { sqsEvent } from '../../../shared/testing/events.ts';
import { hang, stopClock } from '../../support/clock.ts';
import { failureOf } from '../../support/failures.ts';
import { createMigratedDatabase } from '../../support/migrated.ts';
import { LONG_MS } from '../../support/patience.ts';

const db = await createMigratedDatabase();
afterAll(() => closeConnections().then(db.drop));
const settings = readSettings({ RELAYBOX_DATABASE_URL: db.url });

type Tools = Pick<HandlerContext, 'tx'>;

const FIRST = 'error: division by zero (22012)';
const DEADLOCK = "DO $$ BEGIN RAISE 'deadlock' USING ERRCODE = '40P01'; END $$";
const swallow = ({ tx }: Tools, text = 'SELECT 1/0') => tx.query(text).catch((error: Error) => error);

const ways: Record<string, (tools: Tools, text?: string) => Promise<unknown>> = {
  'sends another statement': (tools, text) => swallow(tools, text).then(() => tools.tx.query('SELECT 1')),
  'sends one with a syntax error': (tools, text) => swallow(tools, text).then(() => tools.tx.query('SELEC')),
  returns: async (tools, text) => void (await swallow(tools, text)),
};

describe.each(Object.entries(ways))('code that catches an error and then %s', (_, work) => {
  test("has that error at the end of its message's reason, once", async () => {
    const { reason } = await failureOf(db, (tools) => work(tools));
    expect(reason.split(' ← ').slice(1)).toEqual([FIRST]);
  });

  test("has it in an sqsConsumer's log", async () => {
    const written = vi.spyOn(console, 'log').mockImplementation(() => undefined);
    onTestFinished(() => written.mockRestore());
    await sqsConsumer({ settings }, (_, tools) => work(tools))(sqsEvent({ messageType: 'a', payload: {} }));
    expect(written.mock.calls.join()).toContain(` ← ${FIRST}`);
  });

  test("has it as the cause of a producer's error", async () => {
    await expect(withTransaction((tools) => work(tools), { settings })).rejects.toMatchObject({
      cause: { code: '22012' },
    });
  });

  test('is not run again for a deadlock that it caught', async () => {
    expect(await failureOf(db, (tools) => work(tools, DEADLOCK))).toMatchObject({
      calls: 1,
      reason: expect.stringContaining('(40P01)'),
    });
  });

  test('is not unavailable because of it', async () => {
    const isUnavailable = (error: Error) => Object(error.cause).code === '22012';
    expect(await failureOf(db, (tools) => work(tools), { isUnavailable })).toMatchObject({ state: 3 });
  });
});

test('a deadlock that is thrown on, also as a cause, still runs the handler again', async () => {
  const failure = await failureOf(db, async (tools) => {
    throw new Error('Could not bill', { cause: await swallow(tools, DEADLOCK) });
  });
  expect(failure).toMatchObject({ calls: 4, reason: 'Error: Could not bill ← error: deadlock (40P01)' });
});

test.each<[string, (caught: Error) => unknown, string]>([
  ['the error itself', (caught) => caught, FIRST],
  ['an error that quotes it', ({ message }) => new Error(`No: ${message}`), 'Error: No: division by zero'],
  ['an error of its own', () => new Error('No'), `Error: No ← ${FIRST}`],
  ['a huge text', () => 'x'.repeat(9_000), `${'x'.repeat(3_997 - FIRST.length)} ← ${FIRST}`],
])('the reason names it once if the handler throws %s', async (_, thrown, reason) => {
  const failure = await failureOf(db, async (tools) =>
    Promise.reject(thrown((await swallow(tools)) as Error)),
  );
  expect(failure.reason).toBe(reason);
});

test("a Rejected keeps its exact reason, and the error is in the message's history", async () => {
  const failure = await failureOf(db, (tools) =>
    swallow(tools).then(() => Promise.reject(new Rejected('No'))),
  );
  expect(failure).toMatchObject({ reason: 'No', history: expect.stringContaining(FIRST) });
});

test('a handler that catches it and then runs out of time has it in its reason', async () => {
  const skip = stopClock();
  const work = async (tools: Tools) => {
    await swallow(tools);
    skip(LONG_MS - 1_000);
    await hang();
  };
  const { reason } = await failureOf(db, work, {}, { getRemainingTimeInMillis: () => LONG_MS });
  expect(reason).toMatch(/^Timed out.* ← error: division by zero/);
});

test('an error that a savepoint undid is not named, and neither is one of the previous transaction', async () => {
  await failureOf(db, (tools) => swallow(tools));
  const undone = async (tools: Tools) => {
    await tools.tx.query('SAVEPOINT a');
    await swallow(tools);
    await tools.tx.query('ROLLBACK TO a');
  };
  const thrown = await failureOf(db, (tools) => undone(tools).then(() => Promise.reject(new Error('No'))));
  expect(thrown.reason).toBe('Error: No');
  const another = await failureOf(db, (tools) => undone(tools).then(() => ways.returns(tools, 'TABLE nope')));
  expect(another.reason).toMatch(/\(25P02\) ← error: relation "nope" does not exist \(42P01\)$/);
});

test('its values are masked, unless they are to be kept', async () => {
  const work = (tools: Tools) => ways.returns(tools, "SELECT 'ada'::int");
  expect(JSON.stringify(await failureOf(db, work))).not.toContain('ada"');
  expect((await failureOf(db, work)).reason).toContain('integer: *** (22P02)');
  expect((await failureOf(db, work, { keepQueryValues: true })).reason).toContain('"ada"');
});

test('different first errors make different groups', async () => {
  const patterns = new Set<string>();
  for (const text of ['SELECT 1/0', 'TABLE nope', 'SELECT 2/0'])
    patterns.add(patternOf((await failureOf(db, (tools) => ways.returns(tools, text))).reason));
  expect(patterns.size).toBe(2);
});

test("Relaybox's own checks of an error do not see it", async () => {
  const error = await withTransaction(ways.returns, { settings }).catch((thrown: unknown) => thrown);
  expect(withCauses(error)).toEqual([error]);
});
