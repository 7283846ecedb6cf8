import { afterAll, assert, beforeEach, describe, expect, test } from 'vitest';
import { Rejected, Unavailable } from '../../../../../shared/core/errors.ts';
import { engine } from '../../../../support/engine/engine.ts';
import { handlingOn, type TestHandler } from '../../../../support/engine/handling.ts';
import { operatingOn } from '../../../../support/engine/operations.ts';
import { claimRequest, inboxRow } from '../../../../support/inbox-rows.ts';
import { recorder } from '../../../../support/recorder.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());
beforeEach(() => db.clear());

const { handlerOf, write } = handlingOn(db);
const { ask } = operatingOn(db);

/** Each run has its own store, as a new process would. */
const handle: ReturnType<typeof handlerOf> = async (handler, options) => {
  const instance = db.instance();
  return await handlerOf(instance.inbox)(handler, options).finally(() => instance.end());
};

const many = (name: string, length: number, maxRetries = 0) =>
  Array.from({ length }, (_, n) =>
    inboxRow({ externalMessageId: `${name}${n}`, maxRetries, partitionKey: n % 2 ? `${name}${n}` : null }),
  );

const probeIn = (seconds: number) =>
  db.sql({
    postgres: `UPDATE ${db.tables.inboxLanes} SET unavailable_until_utc = now() + interval '${seconds} s' WHERE failures > 0`,
    sqlserver: `UPDATE ${db.tables.inboxLanes} SET UnavailableUntilUtc = DATEADD(second, ${seconds}, SYSDATETIMEOFFSET()) WHERE Failures > 0`,
  });

async function attempts(): Promise<unknown> {
  const [row] = await db.rows('inbox');
  return (await ask({ command: 'show', id: row?.id })).messages[0]?.attempts;
}

describe('a service that a handler calls is down', () => {
  test('the outage costs one call per probe and no retries, and the type resumes on its own', async () => {
    await db.inbox.ingest(many('m', 40));
    const telemetry = recorder();
    const down = () => Promise.reject(new Unavailable('stripe'));
    expect(await handle(down, { telemetry })).toMatchObject({ retried: 0, failed: 0, workLeft: false });
    expect(telemetry.counts.BecameUnavailable).toBe(1);
    for (let probe = 0; probe < 7; probe++) {
      await probeIn(0);
      expect(await handle(down)).toMatchObject({ claimed: 1, released: 1 });
    }
    expect(await db.inbox.secondsToNextDue(claimRequest())).toBeGreaterThan(30);
    expect(await handle(write)).toMatchObject({ claimed: 0 });
    expect(JSON.stringify(await ask({ command: 'status' }))).toContain('stripe is unavailable');
    expect(JSON.stringify(await ask({ command: 'doctor' }))).toContain('stripe is unavailable');
    await probeIn(0);
    expect(await handle(write)).toMatchObject({ handled: 40, failed: 0 });
    expect(await db.count('inbox', { state: 2, retry_count: 0 })).toBe(40);
  });

  test("a message's own Unavailable does not make an outage cost its onFailed a try", async () => {
    await db.inbox.ingest(many('bad', 1));
    const [message] = (await db.inbox.claim(claimRequest())).messages;
    assert(message);
    const blamed = { message, reason: 'stripe is unavailable', retryInSeconds: 0, unavailable: true };
    await db.inbox.markFailed([blamed], { onFailedKey: 'block', hasOnFailed: true });
    const [ending] = (await db.inbox.claim(claimRequest())).messages;
    expect(ending?.ending).toBeDefined();
    expect(ending?.wasUnavailable).toBeUndefined();
  });

  test('messages that always get Unavailable hold up no others, and use up their own retries', async () => {
    await db.inbox.ingest([...many('bad', 40), ...many('good', 40)]);
    const picky: TestHandler = (message, tools) =>
      message.id.startsWith('bad') ? Promise.reject(new Unavailable('stripe')) : write(message, tools);
    for (let probe = 0; probe < 3; probe++) {
      await handle(picky);
      await probeIn(0);
    }
    expect(await db.effects.all()).toHaveLength(40);
    expect(await db.count('inbox', { state: 3 })).toBe(40);
  });

  test('the second probe finds a good message in the middle of such messages', async () => {
    await db.inbox.ingest(Array.from({ length: 201 }, (_, n) => inboxRow({ externalMessageId: `${n}` })));
    const stop = new AbortController();
    const picky: TestHandler = ({ id }) =>
      id === '100' ? stop.abort() : Promise.reject(new Unavailable('stripe'));
    await db.inbox.markUnavailable(claimRequest(), { failures: 1, reason: 'down', retryInSeconds: 0 });
    await db.update('inboxLanes', { failures: 2 });
    expect(await handle(picky, { signal: stop.signal })).toMatchObject({ claimed: 1, handled: 1 });
  });

  test('an outage that starts in the middle of a run fails nothing', async () => {
    await db.inbox.ingest(many('m', 30));
    let calls = 0;
    const dying = async () => {
      if (++calls > 10) throw new Error('503');
    };
    const report = await handle(dying, { isUnavailable: (error) => String(error).includes('503') });
    expect(report).toMatchObject({ handled: 10, retried: 0, failed: 0 });
  });

  test('a type with nothing left to probe becomes available', async () => {
    await db.inbox.ingest(many('m', 1));
    await handle(() => Promise.reject(new Unavailable('stripe')));
    await db.clear('inbox');
    await probeIn(0);
    await handle(write);
    await db.inbox.ingest(many('m', 2));
    expect(await handle(write)).toMatchObject({ handled: 2 });
  });
});

describe('the history of a message', () => {
  test('has its last five attempts with their stacks, and survives requeue and discard', async () => {
    await db.inbox.ingest([inboxRow({ maxRetries: 6 })]);
    const [warnings, errors] = [recorder(), recorder()];
    const telemetry = { ...warnings, logger: { ...warnings.logger, error: errors.logger.error } };
    await handle(
      function chargeCard({ attempt }) {
        throw new Error(`try ${attempt}`);
      },
      { telemetry },
    );
    expect(warnings.lines).toEqual(Array(6).fill(expect.stringContaining('chargeCard')));
    expect(errors.lines).toEqual([expect.stringMatching(/"event":"MessageFailed".*try 7.*chargeCard/)]);
    const ids = (await db.rows('inbox')).map(({ id }) => id);
    await ask({ command: 'requeue', ids, dryRun: false });
    await ask({ command: 'discard', ids, by: 'me', reason: 'obsolete', dryRun: false });
    expect(await attempts()).toEqual(
      [7, 6, 5, 4, 3].map((attempt) => ({
        attempt,
        at: expect.stringMatching(/^\d{4}-.*Z$/),
        reason: `Error: try ${attempt}`,
        stack: expect.stringMatching(/chargeCard .*outage\.fast\.db\.test\.ts:\d+/),
      })),
    );
  });

  test('includes an attempt whose function was killed', async () => {
    await db.inbox.ingest([inboxRow()]);
    await db.inbox.claim(claimRequest());
    await db.expireInboxLeases();
    await handle(() => Promise.reject(new Rejected('no')));
    expect(await attempts()).toMatchObject([
      { attempt: 2, reason: 'no' },
      { attempt: 1, reason: expect.stringContaining('killed'), stack: null },
    ]);
  });
});

test("a sender's huge id is cut in the log lines of failed attempts", async () => {
  await db.inbox.ingest([inboxRow({ maxRetries: 0, headers: { 'relaybox-id': 'x'.repeat(900_000) } })]);
  const telemetry = recorder();
  await handle(() => Promise.reject(new Error('no')), { telemetry });
  expect(telemetry.lines.map((line) => line.length < 5_000)).toEqual([true]);
});

test('a retry setting that is undefined keeps its default', async () => {
  await db.inbox.ingest([inboxRow()]);
  const retry = { firstSeconds: 200, maxSeconds: undefined } as object;
  expect(await handle(() => Promise.reject(new Error('no')), { retry })).toMatchObject({
    retried: 1,
    failed: 0,
  });
});
