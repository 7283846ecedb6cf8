import { afterAll, afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { ConfigurationError } from '../../../shared/core/errors.ts';
import { startHandlers } from '../../../shared/host/postgres.ts';
import type { InboxHandlerFunction } from '../../../shared/lambda/functions/inbox-handler.ts';
import { inboxHandler } from '../../../shared/lambda/postgres/index.ts';
import { createMigratedDatabase } from '../../support/migrated.ts';
import { until } from '../../support/until.ts';

const { url, pool, drop } = await createMigratedDatabase();
afterAll(drop);
afterEach(() => vi.unstubAllEnvs());

const job = () => inboxHandler({ messageType: 'job' }, () => undefined);
const misconfigured = () => Promise.reject(new ConfigurationError('A setting is wrong'));

/** Starts a host. Returns the function that asks `/live`, once the workers are in the given states. */
async function host(variables: Record<string, string>, handlers: InboxHandlerFunction[] = [job()]) {
  for (const [name, value] of Object.entries({ RELAYBOX_DATABASE_URL: url, ...variables }))
    vi.stubEnv(name, value);
  const { health, healthPort, stop } = await startHandlers({ handlers, healthPort: 0, pollSeconds: 0.05 });
  onTestFinished(stop);
  return async (...states: string[]) => {
    await until(health, ({ workers }) => workers.every(({ state }, n) => state === states[n]));
    return (await fetch(`http://127.0.0.1:${healthPort}/live`)).status;
  };
}

test.each<Record<string, string>>([
  { RELAYBOX_DATABASE_URL: '' },
  { RELAYBOX_DATABASE_URL: 'mysql://app@127.0.0.1/app' },
  { RELAYBOX_HANDLER_PARALLELISM: 'four' },
])('a host that can never work starts, but is not live: %j', async (variables) => {
  const liveWhen = await host(variables);
  expect(await liveWhen('failing')).toBe(503);
});

test.each([
  [
    'its login is refused',
    { RELAYBOX_DATABASE_URL: Object.assign(new URL(url), { username: 'unknown' }).href },
  ],
  ['its schema is not migrated', { RELAYBOX_SCHEMA: 'later' }],
])('a host is live while %s', async (_, variables) => {
  const liveWhen = await host(variables);
  expect(await liveWhen('failing')).toBe(200);
});

test("a host is live while its consumer waits for the migration of the .NET package's index", async () => {
  await pool.query('CREATE UNIQUE INDEX legacy ON inbox_messages (source, external_message_id)');
  const liveWhen = await host({ RELAYBOX_CONSUMER: 'second' });
  expect(await liveWhen('failing')).toBe(200);
  await pool.query('DROP INDEX legacy');
  expect(await liveWhen('ok')).toBe(200);
});

test('a host is live if one of its workers works', async () => {
  const liveWhen = await host({}, [job(), misconfigured]);
  expect(await liveWhen('ok', 'failing')).toBe(200);
});

test('a host stays live once it has worked', async () => {
  let handler: InboxHandlerFunction = misconfigured;
  const liveWhen = await host({}, [(event, context) => handler(event, context)]);
  expect(await liveWhen('failing')).toBe(503);
  handler = job();
  expect(await liveWhen('ok')).toBe(200);
  handler = misconfigured;
  expect(await liveWhen('failing')).toBe(200);
});
