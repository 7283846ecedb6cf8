import { afterAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { engine } from '../../../../support/engine/engine.ts';
import { secondsFromNow } from '../../../../support/engine/values.ts';
import { claimRequest, inboxRow } from '../../../../support/inbox-rows.ts';

const db = await engine.createDatabase();
beforeEach(() => db.clear());
afterAll(() => db.drop());

const lane = { consumer: '', messageType: 'order.placed' };
const range = (length) => Array.from({ length }, (_, n) => n);
const tenantsOf = (messages) => messages.map(({ tenant = 'none' }) => tenant);
const countsOf = (messages) =>
  Object.fromEntries([...Map.groupBy(tenantsOf(messages), String)].map(([name, all]) => [name, all.length]));

/** Another process. */
function worker() {
  const instance = db.instance();
  onTestFinished(() => instance.end());
  const { inbox } = instance;
  return { inbox, claim: async (fields = {}) => (await inbox.claim(claimRequest(fields))).messages };
}

describe.each([
  ['without keys', false],
  ['with keys', true],
])('%s', (_, keyed) => {
  const rowsOf = (tenant, count = 1, fields = {}) =>
    range(count).map((n) =>
      inboxRow({
        ...(tenant && { tenant }),
        partitionKey: keyed ? `${tenant} ${n} ${Math.random()}` : null,
        ...fields,
      }),
    );
  const add = (...lists) => db.inbox.ingest(lists.flat());
  const table = keyed ? 'keys' : 'inbox';

  it.each([
    ['another tenant', 'big', 'quiet'],
    ['messages without a tenant', undefined, 'quiet'],
    ['a tenant, and has none itself', 'big', undefined],
  ])('a quiet message is in the first claim beside a backlog of %s', async (_, big, quiet) => {
    await add(rowsOf(big, 70), rowsOf(quiet));
    expect(tenantsOf(await worker().claim({ limit: 2 }))).toContain(quiet ?? 'none');
  });

  it('a worker in a backlog without tenants notices the first tenant at its next claim', async () => {
    await add(rowsOf(undefined, 10));
    const { claim } = worker();
    await claim({ limit: 2 });
    await add(rowsOf('quiet'));
    expect(tenantsOf(await claim({ limit: 2 }))).toContain('quiet');
  });

  it.each([
    ['a few are due', 2],
    ['many are due', 10],
  ])('each tenant gets one message in each round, if %s', async (_, each) => {
    const names = range(9).map((n) => `t${n}`);
    await add(...names.map((name) => rowsOf(name, each)));
    const { claim } = worker();
    const starts = [];
    for (const _ of range(6)) starts.push(...tenantsOf(await claim({ limit: 3 })));
    expect(starts.slice(0, 9).sort()).toEqual(names);
    expect(starts.slice(9)).toEqual(starts.slice(0, 9));
  });

  it("shares a claim evenly, interleaves it, and takes each tenant's oldest", async () => {
    const rows = ['a', 'b', 'c'].map((name) => rowsOf(name, 8));
    await add(...rows);
    const { claim } = worker();
    const first = await claim({ limit: 4 });
    expect(new Set(tenantsOf(first.slice(0, 3))).size).toBe(3);
    const all = [...first, ...(await claim({ limit: 4 })), ...(await claim({ limit: 4 }))];
    for (const own of rows) {
      const taken = all.filter(({ tenant }) => tenant === own[0].tenant);
      expect(taken.map((each) => each.externalMessageId)).toEqual(
        own.slice(0, 4).map((row) => row.externalMessageId),
      );
    }
  });

  it('says that more is due if a share was used up, and not after the last message', async () => {
    await add(rowsOf('big', 7), rowsOf('quiet'));
    const { inbox } = worker();
    const request = claimRequest({ limit: 10 });
    expect(await inbox.claim(request)).toMatchObject({ messages: { length: 6 }, more: true });
    expect(await inbox.claim(request)).not.toHaveProperty('more');
  });

  it('takes turns in claims that their bytes keep to one message', async () => {
    await add(rowsOf('a', 3), rowsOf('b', 3), rowsOf('c', 3));
    const { claim } = worker();
    const starts = [];
    for (const _ of range(3)) starts.push(...tenantsOf(await claim({ maxBytes: 1 })));
    expect(starts.sort()).toEqual(['a', 'b', 'c']);
  });

  it('goes on past tenants whose entries are locked', async () => {
    await add(...range(20).map((n) => rowsOf(`locked ${n}`, 1, { source: 'import' })), rowsOf('free'));
    const lock = await db.hold(table, { source: 'import' });
    onTestFinished(() => lock.release());
    expect(tenantsOf(await worker().claim({ limit: 1 }))).toEqual(['free']);
  });

  it("one tenant's polls take turns with its own new messages, beside another tenant's backlog", async () => {
    await add(rowsOf('a', 1, { externalMessageId: 'poll' }), rowsOf('a', 2), rowsOf('big', 10));
    const { inbox, claim } = worker();
    const polled = [];
    for (const _ of range(5)) {
      const [message] = (await claim({ limit: 2 })).filter(({ tenant }) => tenant === 'a');
      polled.push(message.externalMessageId === 'poll');
      if (polled.at(-1))
        await inbox.markFailed(
          [{ message, reason: 'later', retryInSeconds: 0, refund: true }],
          claimRequest(),
        );
    }
    expect(polled).toEqual([true, true, false, true, false]);
  });

  it('finds a suspect again after a busy worker has given it back, and then goes on with the round', async () => {
    await add(...range(4).map((n) => rowsOf(`t${n}`)), rowsOf('suspect'));
    await db.inbox.release(
      (await db.inbox.claim(claimRequest())).messages.filter((m) => m.tenant !== 'suspect'),
    );
    await db.expireInboxLeases();
    const { inbox, claim } = worker();
    await inbox.release(await claim());
    expect(await inbox.claim(claimRequest())).toMatchObject({
      alone: true,
      messages: [{ tenant: 'suspect' }],
    });
    expect(await claim()).toHaveLength(4);
  });

  // Chance decides with which kind a process begins.
  it('a suspect that was given back comes before new work of the other kind', { repeats: 3 }, async () => {
    await add(rowsOf('a'));
    await db.inbox.claim(claimRequest());
    await db.expireInboxLeases();
    const { inbox, claim } = worker();
    await inbox.release(await claim());
    await add(rowsOf('a', 1, { partitionKey: keyed ? null : 'k' }));
    expect(await inbox.claim(claimRequest())).toMatchObject({ alone: true });
  });

  it('a tenant that goes first out of turn does not move the round', async () => {
    await add(...range(5).map((n) => rowsOf(`t${n}`, 7)));
    const { claim } = worker();
    const starts = [];
    for (const _ of range(5)) {
      expect(tenantsOf(await claim({ limit: 1, tenants: { first: 't0' } }))).toEqual(['t0']);
      starts.push(...tenantsOf(await claim({ limit: 1 })));
    }
    expect(new Set(starts).size).toBe(5);
  });

  it('a restrained tenant gets only the free slots that no other wants', async () => {
    await add(rowsOf('slow', 9), rowsOf('quick', 5));
    const { inbox, claim } = worker();
    const asked = (freeSlots) => ({ limit: 4, tenants: { allowed: new Map([['slow', 0]]), freeSlots } });
    expect(countsOf(await claim(asked(3)))).toEqual({ quick: 4 });
    expect(countsOf(await claim(asked(3)))).toEqual({ quick: 1, slow: 2 });
    expect(await inbox.claim(claimRequest(asked(0)))).toMatchObject({ messages: [], more: true });
  });

  describe('a hold', () => {
    it('stops its tenant in a process that has never met a tenant, and tells when it ends', async () => {
      const { inbox, claim } = worker();
      await claim();
      await add(rowsOf('held', 70), rowsOf('Held'));
      await db.inbox.holdTenant(lane, { tenant: 'held', seconds: 600 });
      await db.inbox.holdTenant(lane, { tenant: 'held', seconds: 1 });
      expect(tenantsOf(await claim({ leaseMs: 3_600_000 }))).toEqual(['Held']);
      expect(await claim()).toEqual([]);
      expect(await inbox.surveyTypes('', [claimRequest()])).toMatchObject([
        { needsClaim: false, secondsToNextDue: expect.closeTo(600, -2) },
      ]);
      await add(rowsOf(undefined));
      expect(await inbox.secondsToNextDue(lane)).toBe(0);
    });

    it('concerns one type, and hides no timer of another tenant', async () => {
      await add(rowsOf('held'), rowsOf('held', 1, { messageType: 'other' }), rowsOf('later'));
      await db.inbox.holdTenant(lane, { tenant: 'held', seconds: 3_000 });
      const { inbox, claim } = worker();
      expect(await claim({ messageType: 'other' })).toHaveLength(1);
      const [message] = await claim();
      await inbox.markFailed([{ message, reason: 'no', retryInSeconds: 600 }], claimRequest());
      expect(await inbox.secondsToNextDue(lane)).toBeCloseTo(600, -2);
    });

    it('keeps a probe from its tenant, and a probe ignores what the worker allows', async () => {
      await add(rowsOf('held', 3), rowsOf('slow'));
      await db.inbox.holdTenant(lane, { tenant: 'held', seconds: 600 });
      await db.inbox.markUnavailable(lane, { failures: 1, reason: 'down', retryInSeconds: 0 });
      const tenants = { allowed: new Map([['slow', 0]]), freeSlots: 0 };
      expect(await worker().inbox.claim(claimRequest({ tenants }))).toMatchObject({
        probe: { failures: 1 },
        messages: [{ tenant: 'slow' }],
      });
    });

    it('puts the throttled message behind the others, but before later ones', async () => {
      await add(
        rowsOf('a', 1, { externalMessageId: 'throttled' }),
        rowsOf('a', 1, { externalMessageId: 'next' }),
      );
      const { inbox, claim } = worker();
      const [message] = await claim({ limit: 1 });
      await inbox.markFailed([{ message, reason: '429', retryInSeconds: 0, throttles: 1 }], claimRequest());
      await add(rowsOf('a', 1, { externalMessageId: 'later' }));
      await db.update('inbox', { created_at_utc: secondsFromNow(-60) }, { external_message_id: 'next' });
      await db.update('inbox', { created_at_utc: secondsFromNow(60) }, { external_message_id: 'later' });
      expect((await claim()).map((each) => each.externalMessageId)).toEqual(['next', 'throttled', 'later']);
    });
  });

  describe('a cap', () => {
    const capped = { tenants: { maxPerTenant: 2 }, leaseMs: 600_000 };

    it('counts the live leases of all processes, and not the messages without a tenant', async () => {
      await add(rowsOf('a', 6), rowsOf(undefined, 3));
      const [one, other] = [worker(), worker()];
      const first = await one.claim(capped);
      expect(countsOf(first)).toEqual({ a: 2, none: 3 });
      expect(await other.inbox.claim(claimRequest(capped))).toEqual(
        expect.not.objectContaining({ more: true }),
      );
      expect(await other.inbox.secondsToNextDue(lane)).toBeCloseTo(600, -2);

      await one.inbox.release([first.find(({ tenant }) => tenant)]);
      expect(await other.inbox.secondsToNextDue(lane)).toBe(0);
      expect(countsOf(await other.claim(capped))).toEqual({ a: 1 });
      await db.expireInboxLeases();
      expect(await other.inbox.secondsToNextDue(lane)).toBe(0);
    });

    it('that was lowered causes no wake while the earlier leases fill it', async () => {
      await add(rowsOf('a', 1));
      await worker().claim(capped);
      await add(rowsOf('a', 1));
      const { inbox, claim } = worker();
      expect(await claim({ tenants: { maxPerTenant: 1 } })).toEqual([]);
      expect(await inbox.secondsToNextDue(lane)).toBeCloseTo(600, -2);
    });

    it('holds when processes claim at once, and the losers use no attempt', async () => {
      await add(rowsOf('a', 20), rowsOf('b', 20));
      const claims = await Promise.all(range(5).map(() => worker().claim(capped)));
      claims.push(await worker().claim(capped));
      expect(countsOf(claims.flat())).toEqual({ a: 2, b: 2 });
      expect(await db.rows('inbox', { state: 0, retry_count: 0 })).toHaveLength(36);
    });
  });
});

it('rows and keys share a claim by their number of tenants, and a cap counts both', async () => {
  const keyed = (tenant, n) => inboxRow({ tenant, partitionKey: `${tenant} ${n}` });
  await db.inbox.ingest([
    ...range(9).map(() => inboxRow({ tenant: 'rows' })),
    ...range(3).flatMap((n) => ['k1', 'k2', 'k3'].map((tenant) => keyed(tenant, n))),
  ]);
  expect(countsOf(await worker().claim({ limit: 4 }))).toEqual({ rows: 1, k1: 1, k2: 1, k3: 1 });

  await db.inbox.ingest(range(3).map((n) => keyed('rows', n)));
  expect(countsOf(await worker().claim({ tenants: { maxPerTenant: 1 } })).rows).toBe(1);
});

it('probes take rows and keys in turn, even if each runs in a new process', async () => {
  await db.inbox.ingest([inboxRow({ tenant: 'a' }), inboxRow({ tenant: 'a', partitionKey: 'k' })]);
  // A probe prefers a new message of any kind, so both have been tried.
  const failed = (message) => ({ message, reason: 'down', retryInSeconds: 0, refund: true });
  await db.inbox.markFailed((await worker().claim()).map(failed), claimRequest());
  const probed = [];
  for (const failures of [1, 2, 3, 4, 5, 6, 7]) {
    await db.inbox.markUnavailable(lane, { failures, reason: 'down', retryInSeconds: 0 });
    const [message] = await worker().claim();
    probed.push(message.partitionKey);
    await db.inbox.markFailed([failed(message)], claimRequest());
  }
  expect(probed).toEqual(['k', null, 'k', null, 'k', 'k', null]);
});

it('a row without a sequence is claimed beside tenants', async () => {
  await db.inbox.ingest([inboxRow({ tenant: 'a' }), inboxRow({ externalMessageId: 'unnumbered' })]);
  await db.update('inbox', { sequence: null }, { external_message_id: 'unnumbered' });
  expect(countsOf(await worker().claim())).toEqual({ a: 1, none: 1 });
});

it("a key's order comes before turns, and a batch takes no follower of another tenant", async () => {
  await db.inbox.ingest(['a', 'a', 'b', 'a'].map((tenant) => inboxRow({ tenant, partitionKey: 'shared' })));
  const { claim } = worker();
  expect(tenantsOf(await claim({ perKey: 50 }))).toEqual(['a', 'a']);
  expect(await claim({ perKey: 50 })).toEqual([]);
});

it('a key whose tenant is outdated still runs, but not during the hold of its head', async () => {
  await db.inbox.ingest(['held', 'free'].map((tenant) => inboxRow({ tenant, partitionKey: tenant })));
  await db.update('keys', { tenant: null });
  await db.inbox.holdTenant(lane, { tenant: 'held', seconds: 600 });
  expect(tenantsOf(await worker().claim())).toEqual(['free']);
  expect(await db.rows('keys', { partition_key: 'held' })).toMatchObject([
    { tenant: 'held', lock_token: null },
  ]);
});
