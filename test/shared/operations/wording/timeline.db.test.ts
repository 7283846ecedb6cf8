import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeEach, expect, it } from 'vitest';
import { Deadline } from '../../../../shared/core/deadline.ts';
import { Rejected } from '../../../../shared/core/errors.ts';
import { spansOf } from '../../../../shared/operations/wording/timeline.ts';
import { cli } from '../../../support/cli.ts';
import { engine } from '../../../support/engine/engine.ts';
import { handlingOn } from '../../../support/engine/handling.ts';
import { operatingOn } from '../../../support/engine/operations.ts';
import { daysAgo, secondsFromNow } from '../../../support/engine/values.ts';
import { inboxRow } from '../../../support/inbox-rows.ts';
import { LONG_MS } from '../../../support/patience.ts';

const db = await engine.createDatabase();
const { ask } = operatingOn(db);
afterAll(() => db.drop());
beforeEach(() => db.clear());

const handle = (work: () => unknown = () => sleep(50)) =>
  handlingOn(db).handlerOf(db.inbox)(work, { deadline: Deadline.in(LONG_MS) });
const oldJob = { message_type: 'order.placed', created_at_utc: daysAgo(3) };

async function phasesOf(id: unknown): Promise<string[]> {
  const { messages } = await ask({ command: 'trace', id });
  return messages.flatMap((message) => spansOf(message, messages, Date.now()).map(({ kind }) => kind));
}

it('tells a delay from the wait and from the handler', async () => {
  const id = await db.insert('inbox', { ...oldJob, next_attempt_at_utc: secondsFromNow(-7200) });
  await handle();
  const { stdout } = await cli(['trace', id, '--url', db.url]);
  expect(stdout).toMatch(/3 d delayed, 2 h waiting, [\d.]+ m?s in its handler/);
  expect(stdout).toContain('The longest step: order.placed, 2 h waiting.');
});

it('has the times of messages with a key', async () => {
  await db.inbox.ingest(['a', 'b', 'b'].map((partitionKey) => inboxRow({ partitionKey })));
  await handle();
  for (const { id } of await db.rows('inbox')) expect(await phasesOf(id)).toEqual(['waiting', 'running']);
});

it('forgets the times at a replay, also if an earlier release then handles the message', async () => {
  const id = await db.insert('inbox', oldJob);
  const replay = () => ask({ command: 'replay', ids: [id], by: 'Ada', reason: 'a test' });
  await handle();
  await replay();
  await handle();
  expect(await phasesOf(id)).toEqual(['untold', 'waiting', 'running']);
  await replay();
  await db.update('inbox', { state: 2, processed_at_utc: daysAgo(0), next_attempt_at_utc: null });
  expect(await phasesOf(id)).toEqual(['untold']);
});

it('does not take the days before a requeue for a wait', async () => {
  const id = await db.insert('inbox', oldJob);
  await handle(() => Promise.reject(new Rejected('no')));
  await ask({ command: 'requeue', ids: [id] });
  await handle();
  expect(await phasesOf(id)).toEqual(['untold', 'running']);
});
