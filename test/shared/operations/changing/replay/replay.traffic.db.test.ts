/** Each key has versions, and its handler or receiver keeps the one that it saw last. */
import { afterAll, beforeEach, describe, expect, it } from 'vitest';
import { engine } from '../../../../support/engine/engine.ts';
import { operatingOn } from '../../../../support/engine/operations.ts';
import { byKey, namesOf, replayingOn, signed } from '../../../../support/engine/replaying.ts';
import { inboxRow } from '../../../../support/inbox-rows.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());
beforeEach(() => db.clear());

const { ask } = operatingOn(db);
const KEYS = [...'abcdefghijklmnopqrst'];

describe.for(['inbox', 'outbox'] as const)('a replay under live traffic in the %s', (box) => {
  const { lane, replay, processed, inPages, work } = replayingOn(db, box);
  const all = { ...lane, all: true, limit: 9 };

  async function arrive(key: string, version: number): Promise<void> {
    const name = `${key}${version}`;
    const payload = JSON.stringify(name);
    if (box === 'inbox')
      await db.inbox.ingest([inboxRow({ externalMessageId: name, partitionKey: key, payload })]);
    else await db.insert('outbox', { destination: 'orders', partition_key: key, payload });
  }

  /** Replays three versions of each key. After each page two keys get a new version, and a worker runs. */
  async function replayBesideTraffic(done: string[]) {
    let version = 3;
    const workers: Promise<unknown>[] = [];
    const pages = await inPages(all, async () => {
      for (const _ of [0, 1]) await arrive(KEYS[(7 * version) % KEYS.length] ?? '', version++);
      // One worker has finished before the next page, and another runs beside it.
      await work(done);
      workers.push(work(done));
    });
    await Promise.all(workers);
    return pages.at(-1)?.notice;
  }

  function keysOutOfOrder(done: readonly string[]): string[] {
    const inOrder = (names: readonly string[] = []) =>
      names.every((name, at) => Number(name.slice(1)) >= Number(names[at - 1]?.slice(1) ?? 0));
    return Object.entries(byKey(done)).flatMap(([key, names]) => (inOrder(names) ? [] : [key]));
  }

  it('counts every key in which an old message ran after a new one, and its advice repairs them', async () => {
    await processed(namesOf(KEYS, 3));
    expect((await replay({ ...all, dryRun: true })).notice?.keysWithLater.count).toBe(0);
    const done: string[] = [];
    const notice = await replayBesideTraffic(done);
    await work(done);
    const damaged = keysOutOfOrder(done);
    expect(damaged).not.toEqual([]);
    expect(notice).toMatchObject({
      messages: 60,
      keysWithLater: { count: damaged.length, more: false },
      warnings: [expect.stringContaining('To repair such keys, pause')],
    });

    await ask({ command: 'pause', ...lane, ...signed });
    await inPages(all);
    await ask({ command: 'resume', ...lane, by: 'Ada' });
    const again = await work();
    expect([keysOutOfOrder(again), again.toSorted()]).toEqual([[], done.toSorted()]);
  });

  it('leaves no such key, and counts none, if the lane is paused meanwhile', async () => {
    await processed(namesOf(KEYS, 3));
    expect((await replay({ ...all, dryRun: true })).notice?.warnings[0]).toContain('pause the lanes first');
    await ask({ command: 'pause', ...lane, ...signed });
    const done: string[] = [];
    const notice = await replayBesideTraffic(done);
    await ask({ command: 'resume', ...lane, by: 'Ada' });
    await work(done);
    expect([done.length, keysOutOfOrder(done)]).toEqual([74, []]);
    expect(notice).toMatchObject({ keysWithLater: { count: 0, more: false }, warnings: [] });
  });
});

describe('the advice to pause', () => {
  async function isGiven(request: object): Promise<boolean> {
    const { notice } = await ask({ command: 'replay', ...signed, ...request, dryRun: true });
    return String(notice?.warnings).includes('pause the lanes first');
  }

  it('is left out if every selected destination is paused', async () => {
    const { processed, lane } = replayingOn(db, 'outbox');
    const ids = await processed(['a0']);
    const others = await processed(['b0'], () => ({ destination: 'mail' }));
    await ask({ command: 'pause', ...lane, ...signed });

    expect(await isGiven({ ...lane, all: true })).toBe(false);
    expect(await isGiven({ ids })).toBe(false);
    expect(await isGiven({ ids: [...ids, ...others], limit: 1 })).toBe(true);
  });

  it('stays for a paused type, because its keys can have other types', async () => {
    const { processed, lane } = replayingOn(db, 'inbox');
    await processed(['a0']);
    await ask({ command: 'pause', ...lane, ...signed });

    expect(await isGiven({ ...lane, all: true })).toBe(true);
  });
});
