import { afterEach, expect, test, vi } from 'vitest';
import { isReadOnly } from '../../../cli/target.ts';
import { postgresInbox, postgresOutbox } from '../../../shared/engines/postgres/index.ts';
import { readSettings } from '../../../shared/lambda/settings/environment.ts';
import { wakeQueuesFromEnvironment } from '../../../shared/publish/inbox-wakers.ts';
import { watchWarnings } from '../../support/warnings.ts';

afterEach(() => vi.unstubAllEnvs());

const settings = () => readSettings(process.env, { ownStore: true });

test.each([
  [true, ['true', 'TRUE', 'True', '1', 'yes', 'ON', ' true\r\n']],
  [false, ['false', 'FALSE', 'False', '0', 'No', 'off', '', ' ']],
])('the functions and the command line read each usual spelling of %s', (meant, spellings) => {
  for (const spelling of spellings) {
    vi.stubEnv('RELAYBOX_NOTIFY', spelling).stubEnv('RELAYBOX_READ_ONLY', spelling);
    const { notify = false, readOnly = false } = settings();
    expect([notify, readOnly, isReadOnly({})], spelling).toEqual([meant, meant, meant]);
  }
});

test.each(['ture', '2', 'enabled'])('%s is refused, so that a slip cannot turn a safeguard off', (word) => {
  vi.stubEnv('RELAYBOX_READ_ONLY', word);
  expect(settings).toThrow('RELAYBOX_READ_ONLY must be true or false');
  expect(() => isReadOnly({})).toThrow(/RELAYBOX_READ_ONLY.* must be true or false/);
});

test.each([' ', '\r\n'])('a variable for wakes that is %j counts as unset in an inbox too', (blank) => {
  for (const name of ['RELAYBOX_INBOX_WAKE_QUEUE_URLS', 'RELAYBOX_INBOX_WAKE_QUEUES', 'AWS_ENDPOINT_URL_SQS'])
    vi.stubEnv(name, blank);
  expect(() => postgresInbox()).not.toThrow();
  expect(settings()).toMatchObject(wakeQueuesFromEnvironment());
});

test('an outbox is not stopped by a variable that it does not need, and warns if it should wake hosts', async () => {
  const warnings = watchWarnings();
  vi.stubEnv('RELAYBOX_INBOX_WAKE_QUEUES', '{').stubEnv('RELAYBOX_NOTIFY', 'maybe');
  await postgresOutbox().wake();
  expect(warnings()).toEqual([]);
  vi.stubEnv('RELAYBOX_NOTIFY', '1');
  await postgresOutbox().wake();
  expect(warnings()).toEqual([expect.stringContaining('RELAYBOX_NOTIFY is set')]);
});
