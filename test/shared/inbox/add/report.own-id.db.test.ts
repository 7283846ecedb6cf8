import { expect, test } from 'vitest';
import { inboxHandlerFor } from '../../../../shared/lambda/functions/inbox-handler.ts';
import { lambdaEngine } from '../../../support/engine/lambda.ts';
import { receivingFunctions } from '../../../support/engine/receiving.ts';
import { inboxRow } from '../../../support/inbox-rows.ts';
import { watchWarnings } from '../../../support/warnings.ts';

const { db, settings } = await receivingFunctions();
const job = { source: 'shop', id: 'beat', messageType: 'heartbeat', payload: {}, delaySeconds: 3_600 };

/** Runs the job, which adds its successor twice. Returns the warnings. */
async function warningsOf(successor: object): Promise<string[]> {
  const warnings = watchWarnings();
  const { source, id, messageType } = job;
  await db.inbox.ingest([inboxRow({ source, externalMessageId: id, messageType })]);
  await inboxHandlerFor(lambdaEngine)({ messageType, settings }, async (_, { inbox }) => {
    await inbox.add({ ...job, ...successor });
    await inbox.add({ ...job, ...successor });
  })({});
  expect(await db.count('inbox', { state: 2 })).toBe(1);
  return warnings();
}

test.each(['id', 'source', 'consumer'])('a duplicate with another %s causes no warning', async (field) => {
  expect(await warningsOf({ [field]: 'other' })).toEqual([]);
});

test('a job that adds its successor under its own id is warned of once', async () => {
  expect(await warningsOf({})).toEqual([expect.stringContaining('Give each run its own id')]);
});
