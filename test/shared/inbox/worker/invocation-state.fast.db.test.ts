import { afterAll, beforeEach, expect, test, vi } from 'vitest';
import { hang, stopClock } from '../../../support/clock.ts';
import { engine } from '../../../support/engine/engine.ts';
import { handlingOn } from '../../../support/engine/handling.ts';
import { inboxRow } from '../../../support/inbox-rows.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());
beforeEach(() => db.clear());

const ingest = (length: number) => db.inbox.ingest(Array.from({ length }, () => inboxRow()));

test('a handler that hangs uses an attempt, even after a slow claim', async () => {
  await ingest(1);
  const skip = stopClock();
  const claim = vi
    .fn(db.inbox.claim)
    .mockImplementationOnce((request) => db.inbox.claim(request).finally(() => skip(16_000)));
  const handle = handlingOn(db).handlerOf({ ...db.inbox, claim });
  const endless = () => {
    skip(4_000);
    return hang();
  };
  expect(await handle(endless, { maxRetries: 0 })).toMatchObject({
    failed: 1,
    released: 0,
  });
});
