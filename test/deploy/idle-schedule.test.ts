import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { expect, onTestFinished, test, vi } from 'vitest';
import { inboxHandlerFor } from '../../shared/lambda/functions/inbox-handler.ts';
import { migrateFor } from '../../shared/lambda/functions/migrate.ts';
import { closeConnections } from '../../shared/lambda/runtime/connections.ts';
import { readSettings } from '../../shared/lambda/settings/environment.ts';
import { lambdaContext } from '../../shared/testing/events.ts';
import { createDatabase } from '../support/database.ts';
import { adminEngine, lambdaEngine } from '../support/engine/lambda.ts';
import { settingsAt } from '../support/engine/tour.ts';
import { useLocalCredentials } from '../support/topics.ts';
import { PausingDatabase } from './pausing-database.ts';

const HOUR = 3_600_000;

interface Wake {
  readonly MessageBody: string;
  readonly DelaySeconds: number;
}

test('the database sleeps through the five hours until a schedule is due, while its wake is passed on', async () => {
  const db = await createDatabase();
  await migrateFor(adminEngine)({ settings: settingsAt(db.url) })({});
  const database = new PausingDatabase(db.url, async () => undefined);
  const wakes: Wake[] = [];
  const sqs = createServer(async (request, response) => {
    const wake = (await json(request)) as Wake;
    wakes.push(wake);
    response.end(
      JSON.stringify({ MD5OfMessageBody: createHash('md5').update(wake.MessageBody).digest('hex') }),
    );
  });
  await once(sqs.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(async () => {
    vi.useRealTimers();
    await closeConnections();
    database.close();
    sqs.close().closeAllConnections();
    await db.drop();
  });
  useLocalCredentials();
  const endpoint = `http://127.0.0.1:${(sqs.address() as AddressInfo).port}`;
  const settings = readSettings({
    RELAYBOX_DATABASE_URL: Object.assign(new URL(db.url), { port: await database.listen() }).href,
    RELAYBOX_INBOX_WAKE_QUEUE_URLS: JSON.stringify({ 'cleanup.due': `${endpoint}/1/wake` }),
    AWS_ENDPOINT_URL_SQS: endpoint,
  });
  const due = new Date(Date.now() + 5 * HOUR);
  const schedule = { next: (after: Date) => (after < due ? due : undefined) };
  const handler = inboxHandlerFor(lambdaEngine)(
    { settings, messageType: 'cleanup.due', schedule },
    () => undefined,
  );

  /** Delivers the next wake when its delay has passed. Returns whether it was an early one. */
  async function deliver(): Promise<boolean> {
    await vi.waitUntil(() => wakes.length > 0, { timeout: 60_000 });
    const [{ MessageBody: body, DelaySeconds } = expect.fail('No wake')] = wakes.splice(0).slice(-1);
    vi.setSystemTime(Date.now() + DelaySeconds * 1000);
    const record = { messageId: '1', eventSource: 'aws:sqs', body, attributes: {}, messageAttributes: {} };
    await handler({ Records: [record] }, lambdaContext());
    return 'dueAt' in JSON.parse(body);
  }

  await handler({ sweep: true }, lambdaContext());
  await closeConnections();
  await vi.waitUntil(() => (database.awake[0]?.until ?? 0) > Date.now(), { timeout: 60_000 });
  const resumesAfterEachWake: number[] = [];
  while (await deliver()) resumesAfterEachWake.push(database.awake.length);

  // SQS delays a message by at most 15 minutes.
  expect(resumesAfterEachWake.length).toBeGreaterThanOrEqual(19);
  expect(new Set(resumesAfterEachWake)).toEqual(new Set([1]));
  expect(database.awake).toHaveLength(2);
  expect(database.awake[1]?.from).toBeGreaterThan(due.getTime() - HOUR / 4);
});
