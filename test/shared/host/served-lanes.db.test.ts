import middy from '@middy/core';
import { afterAll, expect, test } from 'vitest';
import { type HandlersHostOptions, startHandlers } from '../../../shared/host/start.ts';
import { inboxHandlerFor } from '../../../shared/lambda/functions/inbox-handler.ts';
import { readSettings } from '../../../shared/lambda/settings/environment.ts';
import { engine } from '../../support/engine/engine.ts';
import { lambdaEngine } from '../../support/engine/lambda.ts';
import { until } from '../../support/until.ts';
import { watchWarnings } from '../../support/warnings.ts';

const [db, otherDb] = await Promise.all([engine.createDatabase(), engine.createDatabase()]);
afterAll(() => Promise.all([db.drop(), otherDb.drop()]));

function handlerOf(messageType: string, { consumer = '', url = db.url } = {}) {
  const settings = readSettings({ RELAYBOX_DATABASE_URL: url });
  return inboxHandlerFor(lambdaEngine)({ messageType, consumer, settings }, () => {});
}

/** Runs one host for each set of handlers, until every handler has polled. */
async function runHosts(...sets: HandlersHostOptions['handlers'][]): Promise<void> {
  const hosts = await Promise.all(sets.map((handlers) => startHandlers({ handlers, stopOnSignals: false })));
  await until(
    () => hosts.every((host) => host.health().workers.every(({ state }) => state === 'ok')),
    Boolean,
  );
  await Promise.all(hosts.map((host) => host.stop()));
}

test('a host warns of two handlers for one type, also behind middy', async () => {
  const warnings = watchWarnings();
  await runHosts({ mail: handlerOf('order.placed'), stock: middy(handlerOf('order.placed')) as never });
  expect(warnings()).toEqual([
    expect.stringMatching(/"mail" and "stock" both take the type order\.placed.*`consumer`/),
  ]);
});

test('two hosts of one process warn too', async () => {
  const warnings = watchWarnings();
  await runHosts({ first: handlerOf('order.paid') }, { second: handlerOf('order.paid') });
  expect(warnings()).toEqual([expect.stringContaining('order.paid')]);
});

test('another consumer, another database, one function twice, and a restart are silent', async () => {
  const warnings = watchWarnings();
  const twice = handlerOf('order.sent');
  await runHosts([
    twice,
    twice,
    handlerOf('order.sent', { consumer: 'mail' }),
    handlerOf('order.sent', { url: otherDb.url }),
  ]);
  await runHosts([handlerOf('order.sent')]);
  expect(warnings()).toEqual([]);
});
