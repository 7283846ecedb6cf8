import { afterAll, beforeEach, expect, it } from 'vitest';
import { operate } from '../../../shared/operations/operate.ts';
import { cli, fakeLambda } from '../../support/cli.ts';
import { engine } from '../../support/engine/engine.ts';
import { namesOf, replayingOn } from '../../support/engine/replaying.ts';
import { secondsFromNow } from '../../support/engine/values.ts';
import { claimRequest, inboxRow } from '../../support/inbox-rows.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());
// The first claim of a new store records that the type has a handler.
beforeEach(async () => {
  await db.clear();
  await db.instance().inbox.claim(claimRequest({ consumer: '', messageType: 'order.placed' }));
});

const { processed, work } = replayingOn(db, 'inbox');
const replay = ['replay', '--all', '--type', 'order.placed', '--since', '1h', '--reason', 'wrong tax'];
const run = (...args: string[]) => cli([...replay, ...args, '--url', db.url]);

it('says what will happen before it asks, and changes nothing until it is confirmed', async () => {
  await processed(['a0', 'a1', '2'], (name) => (name === 'a1' ? { message_type: 'order.paid' } : {}));
  const notice =
    /^Selected 2 messages\.\n.*pause the lanes first.*\n.*follow-up messages happen again.*\n.*onFailed runs.*\n1 key has later messages/;
  expect(await run()).toMatchObject({ code: 2, stderr: expect.stringMatching(notice) });
  expect(await run('--dry-run')).toMatchObject({ code: 0, stdout: expect.stringMatching(notice) });
  expect(await run('--yes', '--read-only')).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('Read-only'),
  });
  expect(await db.count('inbox', { state: 2 })).toBe(3);

  const done = await run('--yes', '--json', '--by', 'Ada');
  expect(done).toMatchObject({ code: 0, stderr: expect.stringMatching(notice) });
  expect(done.json()).toMatchObject({
    command: 'replay',
    dryRun: false,
    changed: { length: 2 },
    notice: { messages: 2, keysWithLater: { count: 1, more: false } },
  });
  const line = JSON.parse(done.stderr.trimEnd().split('\n').at(-1) ?? '');
  expect(line).toMatchObject({ message: 'Operator action', by: 'Ada', reason: 'wrong tax', changed: 2 });
});

it('names a type that no handler serves, before and after, and replays it all the same', async () => {
  await processed(['a0', 'a1'], (name) => (name === 'a0' ? { message_type: 'order.created' } : {}));
  const ofKey = ['replay', '--all', '--inbox', '--key', 'a', '--reason', 'INC-12', '--url', db.url];
  const { stdout, stderr, code } = await cli([...ofKey, '--yes']);
  for (const text of [stderr, stdout])
    expect(text.match(/No handler seems to serve the type "[^"]+"/g)).toEqual([
      'No handler seems to serve the type "order.created"',
    ]);
  expect([code, await db.count('inbox', { state: 0 })]).toEqual([0, 2]);
});

it('reports a key whose new message ran after the preview', async () => {
  await processed(['a0']);
  const lambda = await fakeLambda(async (_, payload) => {
    const answer = await operate(db.operations, payload);
    if (!answer.dryRun) return answer;
    await db.inbox.ingest([inboxRow({ partitionKey: 'a' })]);
    await work();
    return answer;
  });
  const done = await cli([...replay, '--yes', '--json', '--function', 'maintain'], lambda.env).finally(() =>
    lambda.stop(),
  );
  expect(done.stderr).not.toContain('later messages');
  expect(done.json().notice).toMatchObject({
    keysWithLater: { count: 1 },
    warnings: expect.arrayContaining([expect.stringContaining('To repair such keys')]),
  });
});

it('has said how to resume when a reply is lost, and the resume replays only what is left', async () => {
  const names = namesOf([''], 1_010);
  await processed(names);
  const lambda = await fakeLambda(async (_, payload) => {
    const answer = await operate(db.operations, payload);
    if ('dryRun' in answer && answer.dryRun) return answer;
    throw new Error('The reply was lost');
  });
  const cut = await cli([...replay, '--yes', '--function', 'maintain'], lambda.env).finally(() =>
    lambda.stop(),
  );
  expect(cut.code).toBe(1);
  await db.update('inbox', { state: 2, processed_at_utc: secondsFromNow(0) }, { state: 0 });
  const range = /same command with (--since \S+ --until \S+Z)/.exec(cut.stderr)?.[1]?.split(' ') ?? [];
  expect(await run(...range, '--yes')).toMatchObject({ code: 0, stdout: '10 replayed\n' });
  expect((await work()).sort()).toEqual(names.slice(1_000));
});

it('names a time that lost its quotes, and a range that ends before it starts', async () => {
  expect(await run('--until', '2026-03-01', '14:37:07')).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('If "14:37:07" belongs to a time'),
  });
  expect((await run('--until', '2h', '--dry-run')).stdout).toContain('The time range is empty');
});
