import { afterAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import type { NewInboxMessage } from '../../../../shared/index.ts';
import { withMessageContext } from '../../../../shared/message/context.ts';
import { begin as beginAttempt } from '../../../../shared/store-suite/inbox/harness.ts';
import { engine } from '../../../support/engine/engine.ts';
import { operatingOn } from '../../../support/engine/operations.ts';
import type { ProducerTransaction } from '../../../support/engine/test-engine.ts';
import { claimRequest } from '../../../support/inbox-rows.ts';
import { until } from '../../../support/until.ts';

const db = await engine.createDatabase();
beforeEach(() => db.clear());
afterAll(() => db.drop());

const onPostgres = engine.name === 'postgres';
const inbox = onPostgres
  ? (await import('../../../../shared/engines/postgres/index.ts')).postgresInbox()
  : (await import('../../../../shared/engines/sqlserver/index.ts')).sqlServerInbox();
const { ask } = operatingOn(db);
if (!onPostgres)
  await db.sql({ postgres: '', sqlserver: 'ALTER DATABASE CURRENT SET ALLOW_SNAPSHOT_ISOLATION ON' });

const key = { messageType: 'sync', jobKey: 'k' };
const plain = (tenant?: string, more = {}) => ({ messageType: 'sync', payload: 1, tenant, ...more });
const job = (tenant?: string, more = {}) => plain(tenant, { ...key, ...more });
const schedule = (tenant?: string, more = {}) => job(tenant, { repeat: true, ...more });
const kinds = { job, schedule };
const pairs = (['job', 'schedule'] as const).flatMap((first) => [
  [first, 'job'] as const,
  [first, 'schedule'] as const,
]);
const taken = (field: string) => ({
  name: 'MessageRefused',
  field,
  message: expect.stringContaining('another tenant'),
});

async function begin(): Promise<ProducerTransaction> {
  const transaction = await db.begin();
  onTestFinished(() => transaction.rollback());
  return transaction;
}

/** Commits also after a refusal, as an application does that catches it. */
async function committed<Result>(work: (tx: ProducerTransaction['tx']) => Promise<Result>): Promise<Result> {
  const { tx, commit } = await begin();
  return await work(tx).finally(commit);
}

const add = (...messages: NewInboxMessage[]) => committed((tx) => inbox.add(tx, messages));
const cancel = () => committed((tx) => inbox.cancel(tx, key));
const claim = async () => (await db.inbox.claim(claimRequest({ messageType: 'sync' }))).messages[0];
const tenantsIn = async (table: 'inbox' | 'keys') => (await db.rows(table)).map(({ tenant }) => tenant);
const stored = async () => ({ inbox: await db.rows('inbox'), keys: await db.rows('keys') });

async function finish(message: Awaited<ReturnType<typeof claim>>): Promise<void> {
  const transaction = await beginAttempt(db.inbox);
  await db.inbox.markProcessed(transaction, message);
  await transaction.commit();
}

it('every kind of message is stored with its tenant, and so is its key', async () => {
  await add(
    plain('plain'),
    plain('delayed', { delaySeconds: 600 }),
    plain('with an id', { id: '1' }),
    plain('ordered', { partitionKey: 'p' }),
    job('keyed'),
    schedule('repeated', { jobKey: 'other' }),
    plain(),
  );
  expect(await tenantsIn('inbox')).toEqual([
    'plain',
    'delayed',
    'with an id',
    'ordered',
    'keyed',
    'repeated',
    null,
  ]);
  expect((await tenantsIn('keys')).sort()).toEqual(['keyed', 'ordered', 'repeated']);
});

it.each([7, '', ' a', 'undefined', 'a'.repeat(201)])('the tenant %j is refused', async (tenant) => {
  await expect(add(plain(tenant as string))).rejects.toMatchObject({
    name: 'MessageRefused',
    field: 'tenant',
  });
});

describe('an id', () => {
  it('is refused for another tenant, and is a repeat for the same one or for none', async () => {
    await add(plain('a', { id: '1' }), plain(undefined, { id: '2' }));
    for (const other of ['b', 'A'])
      await expect(add(plain(other, { id: '1' }))).rejects.toMatchObject(taken('id'));
    const repeats = await add(
      plain('a', { id: '1' }),
      plain(undefined, { id: '1' }),
      plain('b', { id: '2' }),
    );
    expect(repeats.map(({ added }) => added)).toEqual([false, false, false]);
    expect(await tenantsIn('inbox')).toEqual(['a', null]);
  });

  it('is refused if one list has it for two tenants', async () => {
    await expect(add(plain('a', { id: '1' }), plain('b', { id: '1' }))).rejects.toMatchObject(taken('id'));
  });
});

describe.each(pairs)("beside one tenant's %s, another's %s", (first, second) => {
  it('is refused and changes nothing, until the key is free', async () => {
    await add(kinds[first]('a'));
    const before = await stored();
    await expect(add(kinds[second]('A', { payload: 2 }))).rejects.toMatchObject(taken('jobKey'));
    expect(await stored()).toEqual(before);
    await add(kinds[second]('a'));
    await cancel();
    await add(kinds[second]('A'));
    expect([await tenantsIn('inbox'), await tenantsIn('keys')]).toEqual([['A'], ['A']]);
  });

  it('is refused in the same list', async () => {
    await expect(add(kinds[first]('a'), job(), kinds[second]('b'))).rejects.toMatchObject(taken('jobKey'));
    expect(await db.count('inbox')).toBe(0);
  });

  it('waits for an open transaction, and is then refused', async () => {
    const open = await begin();
    await inbox.add(open.tx, kinds[first]('a'));
    const refusal = add(kinds[second]('b')).catch((error) => error);
    await until(() => db.waiting(), Boolean);
    await open.commit();
    expect(await refusal).toMatchObject(taken('jobKey'));
  });

  it.each([
    ['added', false, () => add(kinds[first]('a')), 'MessageRefused'],
    ['cancelled', true, cancel, 'added'],
  ])(
    'that was %s since its snapshot, acts as in a fresh request or throws 40001',
    async (_, existed, change, fresh) => {
      if (existed) await add(kinds[first]('a'));
      const { tx } = await begin();
      const snapshot = `SET TRANSACTION ISOLATION LEVEL ${onPostgres ? 'REPEATABLE READ' : 'SNAPSHOT'}; SELECT count(*) FROM ${db.tables.effects}`;
      await (onPostgres ? tx.query(snapshot) : tx.request().batch(snapshot));
      await change();
      const answer = await inbox.add(tx, kinds[second]('b')).then(
        () => 'added',
        ({ name, code }) => (name === 'MessageRefused' ? name : code),
      );
      expect(answer).toBe(onPostgres ? '40001' : fresh);
    },
  );
});

describe('a jobKey', () => {
  it.each(['job', 'schedule'] as const)('of a %s gains a tenant, and keeps it', async (kind) => {
    for (const tenant of [undefined, 'a', undefined]) await add(kinds[kind](tenant));
    await add(kinds[kind]('b', { jobKey: 'listed' }), kinds[kind](undefined, { jobKey: 'listed' }));
    expect([await tenantsIn('inbox'), await tenantsIn('keys')]).toEqual([
      ['a', 'b'],
      ['a', 'b'],
    ]);
  });

  it("stays its tenant's while the job runs, and is free once that has ended", async () => {
    await add(job('a'));
    const running = await claim();
    await expect(add(job('b'))).rejects.toMatchObject(taken('jobKey'));
    await finish(running);
    await add(job('b'));
    expect(await claim()).toMatchObject({ tenant: 'b' });
  });

  it('of another tenant is left alone by a replay', async () => {
    await add(job('a'));
    await claim();
    const replayed = await withMessageContext({ headers: {}, replayed: true }, () =>
      add(job('b'), schedule('b')),
    );
    expect([replayed, await tenantsIn('inbox')]).toMatchObject([[{ added: false }, { added: false }], ['a']]);
  });

  it('has a tenant also if its type is too long for a schedule', async () => {
    const long = { messageType: 't'.repeat(187) };
    await add(job('a', long));
    await expect(add(job('b', long))).rejects.toMatchObject(taken('jobKey'));
  });

  it('is named without a tenant in cancel and get, or by its whole message', async () => {
    await add(job('a'));
    const named = { ...key, tenant: 'a' };
    for (const call of [inbox.cancel, inbox.get])
      await expect(committed((tx) => call(tx, named))).rejects.toMatchObject({ field: 'tenant' });
    expect(await committed((tx) => inbox.get(tx, job('a')))).toMatchObject({ state: 'waiting' });
    expect(await committed((tx) => inbox.cancel(tx, job('a')))).toBe('cancelled');
  });
});

describe("a key has its head's tenant", () => {
  it('after a mark, a failure, a requeue and a discard, and its messages keep theirs', async () => {
    await add(...['a', 'b', undefined, 'c'].map((tenant) => plain(tenant, { partitionKey: 'p' })));
    const seen = await tenantsIn('keys');
    const note = async () => seen.push(...(await tenantsIn('keys')));
    await finish(await claim());
    await note();
    const failing = await claim();
    await db.inbox.markFailed([{ message: failing, reason: 'x', retryInSeconds: undefined }], {
      onFailedKey: 'skip',
    });
    await note();
    await ask({ command: 'requeue', ids: [failing.rowId], payload: '2', reason: 'x', by: 'ada' });
    await note();
    await ask({ command: 'discard', ids: [failing.rowId], reason: 'x', by: 'ada' });
    await finish(await claim());
    await note();
    expect(seen).toEqual(['a', 'b', null, 'b', 'c']);
    // The second `b` is the copy that keeps the earlier payload.
    expect(await tenantsIn('inbox')).toEqual(['a', 'b', 'b', null, 'c']);
  });

  it('after a cancel, which also corrects what 0.20.0 has left', async () => {
    await add(job('a'));
    await claim();
    await add(job());
    await db.update('keys', { tenant: 'stale' });
    await cancel();
    expect(await tenantsIn('keys')).toEqual(['a']);
  });
});
