import { afterAll, expect, test } from 'vitest';
import { inboxHandler } from '../../../../shared/lambda/postgres/index.ts';
import { closeConnections } from '../../../../shared/lambda/runtime/connections.ts';
import { readSettings } from '../../../../shared/lambda/settings/environment.ts';
import { typeDigest } from '../../../../shared/publish/inbox-wakers.ts';
import { lambdaContext } from '../../../../shared/testing/events.ts';
import { freePort } from '../../../../shared/testing/postgres.ts';
import { createMigratedDatabase } from '../../../support/migrated.ts';
import { watchWarnings } from '../../../support/warnings.ts';

const db = await createMigratedDatabase();
afterAll(() => closeConnections().then(db.drop));
const endpoint = `http://127.0.0.1:${await freePort()}`;

/** The warnings of a sweep by the handler of `messageType`, in a stack with these types per function. */
async function warningsOf(messageType: string, ...functions: string[][]): Promise<string[]> {
  const warnings = watchWarnings();
  const queues = Object.fromEntries(functions.map((types, at) => [at, types.map(typeDigest).join('')]));
  const settings = readSettings({
    RELAYBOX_DATABASE_URL: db.url,
    AWS_ENDPOINT_URL_SQS: endpoint,
    RELAYBOX_INBOX_WAKE_QUEUES: JSON.stringify({ prefix: `${endpoint}/1/wake-`, queues }),
  });
  await inboxHandler({ messageType, settings }, () => undefined)({ sweep: true }, lambdaContext());
  return warnings();
}

test('a type that the stack does not know is named', async () => {
  expect(await warningsOf('renamed', ['a'])).toEqual([expect.stringMatching(/renamed.*sweep.*addHandler/)]);
});

test('a type that only the stack knows gives a warning', async () => {
  expect(await warningsOf('a', ['a', 'b'])).toEqual([expect.stringContaining('does not handle')]);
});

test('a stack that agrees, or has no wake queues, gives none', async () => {
  expect(await warningsOf('c', ['c'], ['d'])).toEqual([]);
  expect(await warningsOf('c')).toEqual([]);
});
