import { afterAll, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import type { NewInboxMessage } from '../../../../shared/index.ts';
import { engine } from '../../../support/engine/engine.ts';
import { operatingOn } from '../../../support/engine/operations.ts';
import type { ProducerTransaction } from '../../../support/engine/test-engine.ts';
import { daysAgo, secondsFromNow } from '../../../support/engine/values.ts';
import { claimRequest, inboxRow } from '../../../support/inbox-rows.ts';
import { until } from '../../../support/until.ts';
import { watchWarnings } from '../../../support/warnings.ts';

const db = await engine.createDatabase();
beforeEach(() => db.clear());
afterAll(() => db.drop());

const inbox =
  engine.name === 'postgres'
    ? (await import('../../../../shared/engines/postgres/index.ts')).postgresInbox()
    : (await import('../../../../shared/engines/sqlserver/index.ts')).sqlServerInbox();
const { ask } = operatingOn(db);

const DAY = 86_400;
const named = { source: 'billing', id: 'reminder/1' };
const atOnce = { ...named, messageType: 'remind', payload: 1 };
const job = { ...atOnce, delaySeconds: DAY };
const signed = { by: 'operator', reason: 'test' };

async function begin(): Promise<ProducerTransaction> {
  const transaction = await db.begin();
  onTestFinished(() => transaction.rollback());
  return transaction;
}

async function committed<Result>(work: (tx: ProducerTransaction['tx']) => Promise<Result>): Promise<Result> {
  const { tx, commit } = await begin();
  const result = await work(tx);
  await commit();
  return result;
}

const add = (...messages: NewInboxMessage[]) => committed((tx) => inbox.add(tx, messages));
const cancel = (change = {}) => committed((tx) => inbox.cancel(tx, { ...named, ...change }));
const claim = async () => (await db.inbox.claim(claimRequest({ messageType: 'remind' }))).messages;
const makeDue = () => db.update('inbox', { next_attempt_at_utc: secondsFromNow(-1) });
const rowIds = async () => (await db.rows('inbox')).map(({ id }) => id);
const oneWaits = () =>
  until(
    () => db.waiting(),
    (count) => count > 0,
  );

async function fail(retryInSeconds: number | undefined, refund = false): Promise<void> {
  await makeDue();
  const [message] = await claim();
  await db.inbox.markFailed([{ message, reason: 'Down', retryInSeconds, refund }], { onFailedKey: 'block' });
}

describe('a delay', () => {
  it('holds back only its own message of a list, until its time', async () => {
    await add(job, { ...atOnce, id: 'keyed', partitionKey: 'k' });
    expect(await claim()).toMatchObject([{ externalMessageId: 'keyed' }]);
    await makeDue();
    expect(await claim()).toMatchObject([{ externalMessageId: job.id, attempt: 1 }]);
  });

  it('keeps its instant in both boxes if the application has replaced the JSON of dates', async () => {
    const sendAt = new Date(Date.now() + DAY * 1000);
    using toJson = vi.spyOn(Date.prototype, 'toJSON').mockReturnValue('2001-01-01 00:00:00');
    await add({ ...atOnce, sendAt });
    await db.add([{ destination: 'mail', messageType: 'remind', payload: 1, sendAt }]);
    toJson.mockRestore();
    const rows = [...(await db.rows('inbox')), ...(await db.rows('outbox'))];
    expect(rows.map((row) => new Date(row.next_attempt_at_utc as string))).toEqual([sendAt, sendAt]);
  });

  it('can last ten years', async () => {
    await add({ ...job, delaySeconds: 3_650 * DAY });
    const [row] = await db.rows('inbox');
    const ms = Date.parse(String(row.next_attempt_at_utc)) - Date.parse(String(row.created_at_utc));
    expect(Math.round(ms / 1000 / DAY)).toBe(3_650);
  });

  it('stores sendAt as given, even if the clock of the process is wrong', async () => {
    const sendAt = new Date(Date.now() + DAY * 1000);
    vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 2 * DAY * 1000 });
    onTestFinished(() => void vi.useRealTimers());
    await add({ ...atOnce, sendAt });
    expect(await db.rows('inbox')).toMatchObject([{ next_attempt_at_utc: sendAt.toJSON() }]);
  });

  it.each([{ delaySeconds: 0 }, { sendAt: new Date(-8e15) }])('of %j means now', async (delay) => {
    await add({ ...atOnce, ...delay });
    expect(await db.rows('inbox')).toMatchObject([{ next_attempt_at_utc: null }]);
  });

  it('stays as it is when the id is added again', async () => {
    await add(job);
    expect(await add(atOnce)).toMatchObject([{ added: false }]);
    expect(await claim()).toEqual([]);
  });

  it('does not count as age, before the job is due or after', async () => {
    await add(job);
    await db.update('inbox', { created_at_utc: daysAgo(60) });
    const health = async () =>
      (await ask({ command: 'health', oldestDueSeconds: 3_600 })).checks.find(({ name }) => name === 'flow');
    expect(await health()).toMatchObject({ ok: true });
    await makeDue();
    expect(await health()).toMatchObject({ ok: true });
    await db.update('inbox', { next_attempt_at_utc: daysAgo(1) });
    expect(await health()).toMatchObject({ ok: false });
  });

  it.each(['startAfter', 'runAt', 'delay', 'sentAt'])(
    'named %s is refused, so no job runs early',
    async (name) => {
      await expect(add({ ...atOnce, [name]: 60 })).rejects.toThrow(
        new RegExp(`^${name} .*delaySeconds, sendAt`),
      );
      expect(await claim()).toEqual([]);
    },
  );

  it('in milliseconds gets a warning', async () => {
    const warnings = watchWarnings();
    await add({ ...job, delaySeconds: DAY * 1000 });
    expect(warnings()).toEqual([expect.stringContaining('Pass seconds')]);
  });
});

describe('inbox.cancel', () => {
  beforeEach(async () => void (await add(job)));

  it('removes a waiting job, frees its id and leaves no key', async () => {
    expect([await cancel(), await cancel()]).toEqual(['cancelled', 'unknown']);
    expect([await db.count('inbox'), await db.count('keys')]).toEqual([0, 0]);
    expect(await add(job)).toMatchObject([{ added: true }]);
  });

  it('rolls back with its transaction', async () => {
    const { tx, rollback } = await begin();
    expect(await inbox.cancel(tx, job)).toBe('cancelled');
    await rollback();
    expect(await db.count('inbox')).toBe(1);
  });

  it.each([{ source: 'Billing' }, { id: `${job.id} ` }, { consumer: 'mail' }])(
    'tells %j apart',
    async (other) => {
      expect(await cancel(other)).toBe('unknown');
      await add({ ...job, ...other, payload: 2 });
      expect(await cancel(other)).toBe('cancelled');
      expect(await db.rows('inbox')).toMatchObject([{ payload: '1' }]);
    },
  );

  it.each(
    [job.id, [named], { source: job.source }, { ...named, id: 1 }, { ...named, consumr: 'mail' }].map(
      (given) => [given],
    ),
  )('refuses %j, and leaves the transaction usable', async (given) => {
    const { tx } = await begin();
    await expect(inbox.cancel(tx, given as never)).rejects.toMatchObject({ name: 'MessageRefused' });
    expect(await inbox.cancel(tx, named)).toBe('cancelled');
  });

  it.each<[string, () => Promise<unknown>]>([
    ['is due', makeDue],
    ['is running', () => makeDue().then(claim)],
    ['was released', () => makeDue().then(claim).then(db.inbox.release)],
    ['waits for a retry', () => fail(DAY)],
    ['waits after a refunded attempt', () => fail(DAY, true)],
    ['is Failed', () => fail(undefined)],
    ['was discarded', async () => ask({ command: 'discard', ids: await rowIds(), ...signed })],
    [
      'was requeued',
      async () => {
        await fail(undefined);
        await ask({ command: 'requeue', ids: await rowIds() });
      },
    ],
    [
      'was replayed, even if the clock then steps back',
      async () => {
        await db.update('inbox', { state: 2, processed_at_utc: daysAgo(1), next_attempt_at_utc: null });
        await ask({ command: 'replay', ids: await rowIds(), ...signed });
        await db.update('inbox', { next_attempt_at_utc: secondsFromNow(DAY) });
        expect(await db.count('inbox', { state: 0 })).toBe(1);
      },
    ],
    [
      'came from a broker',
      async () => {
        await db.clear();
        await db.inbox.ingest([inboxRow({ source: job.source, externalMessageId: job.id })]);
      },
    ],
    [
      'a program with a fast clock has stored',
      () => db.update('inbox', { created_at_utc: secondsFromNow(2 * DAY) }),
    ],
  ])('is too late for a message that %s', async (_, arrange) => {
    await arrange();
    const before = await db.rows('inbox');
    expect(await cancel()).toBe('too-late');
    expect(await db.rows('inbox')).toEqual(before);
  });

  it('does not keep a due job from its handler while the transaction is open', async () => {
    await makeDue();
    expect(await inbox.cancel((await begin()).tx, named)).toBe('too-late');
    expect(await claim()).toHaveLength(1);
  });

  it('is too late if the job became due while the cancel waited for its row', async () => {
    const holder = await begin();
    await db.within(holder.tx).update('inbox', { next_attempt_at_utc: secondsFromNow(0) });
    const outcome = cancel();
    await oneWaits();
    await holder.commit();
    expect(await outcome).toBe('too-late');
  });

  it.each(['has a job', 'has none'])('lets the later of two moves win, if the id %s', async (state) => {
    if (state === 'has none') await cancel();
    async function move(tx: ProducerTransaction['tx'], payload: number): Promise<void> {
      await inbox.cancel(tx, named);
      await inbox.add(tx, { ...job, payload });
    }
    const first = await begin();
    await move(first.tx, 2);
    const second = committed((tx) => move(tx, 3));
    await oneWaits();
    await first.commit();
    await second;
    expect(await db.rows('inbox')).toMatchObject([{ payload: '3' }]);
  });
});
