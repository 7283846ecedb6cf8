import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { Template } from 'aws-cdk-lib/assertions';
import { Cron } from 'croner';
import { expect, onTestFinished, test, vi } from 'vitest';
import { flatten } from '../../infra/facts/template.ts';
import { postgresOutbox } from '../../shared/engines/postgres/index.ts';
import { inboxHandlerFor } from '../../shared/lambda/functions/inbox-handler.ts';
import { ingestFor } from '../../shared/lambda/functions/ingest.ts';
import { maintainFor } from '../../shared/lambda/functions/maintain.ts';
import { migrateFor } from '../../shared/lambda/functions/migrate.ts';
import { relayFor } from '../../shared/lambda/functions/relay.ts';
import { closeConnections } from '../../shared/lambda/runtime/connections.ts';
import { readSettings } from '../../shared/lambda/settings/environment.ts';
import type { Publisher } from '../../shared/publish/publisher.ts';
import { lambdaContext, sqsEvent } from '../../shared/testing/events.ts';
import { createDatabase } from '../support/database.ts';
import { adminEngine, lambdaEngine } from '../support/engine/lambda.ts';
import { order, settingsAt } from '../support/engine/tour.ts';
import { onPausingCluster } from '../support/infra/kinds.ts';
import { serveSecrets } from '../support/secrets-manager.ts';
import { PausingDatabase } from './pausing-database.ts';

const [SECOND, MINUTE, HOUR, DAY] = [1_000, 60_000, 3_600_000, 86_400_000];
const MIDNIGHT = Date.UTC(2030, 0, 1);
const RESUME_MS = 15 * SECOND;

type Run = (event: unknown, context: object) => Promise<unknown>;

/** The real functions of a sleeping stack, with the template's schedules, timeouts and connection settings, on a clock of ours. */
async function sleepingSystem() {
  const template = Template.fromStack(onPausingCluster().stack);
  const db = await createDatabase();
  const { username, password, pathname } = new URL(db.url);
  await migrateFor(adminEngine)({ settings: settingsAt(db.url) })({});
  await serveSecrets(() => ({ username, password }));
  vi.useFakeTimers({ toFake: ['Date'], now: MIDNIGHT });

  const database = new PausingDatabase(db.url, () => moveTo(Date.now() + RESUME_MS));
  /** The server's clock cannot move, so what waits for it moves back instead. */
  async function moveTo(time: number): Promise<void> {
    const ms = Math.max(0, time - Date.now());
    await db.pool.query(
      "UPDATE outbox_messages SET next_attempt_at_utc = next_attempt_at_utc - $1 * interval '1 ms'",
      [ms],
    );
    vi.setSystemTime(Date.now() + ms);
    database.expire();
  }

  const agenda: { at: number; run: () => Promise<unknown> }[] = [];
  let wakeRelay: (body: string) => Promise<unknown>;
  const sqs = createServer(async (request, response) => {
    const { MessageBody, DelaySeconds } = (await json(request)) as {
      MessageBody: string;
      DelaySeconds: number;
    };
    expect(DelaySeconds).toBeLessThanOrEqual(900);
    agenda.push({ at: Date.now() + DelaySeconds * SECOND, run: () => wakeRelay(MessageBody) });
    response.end(JSON.stringify({ MD5OfMessageBody: createHash('md5').update(MessageBody).digest('hex') }));
  });
  await once(sqs.listen(0, '127.0.0.1'), 'listening');
  const endpoint = `http://127.0.0.1:${(sqs.address() as AddressInfo).port}`;
  onTestFinished(async () => {
    vi.useRealTimers();
    await closeConnections();
    database.close();
    sqs.close().closeAllConnections();
    await db.drop();
  });

  const published: number[] = [];
  const publisher: Publisher<unknown> = {
    limits: { entries: 10, callBytes: 1_000_000, ordered: true },
    prepare: () => ({ entry: undefined, bytes: 1 }),
    async send(entries) {
      published.push(Date.now());
      return entries.map(() => ({ kind: 'published' }));
    },
    classify: () => ({ kind: 'unavailable', reason: 'down' }),
  };
  const here = { host: '127.0.0.1', port: await database.listen(), database: pathname.slice(1), tls: false };
  const functions = template.findResources('AWS::Lambda::Function');
  const schedules = Object.values(template.findResources('AWS::Scheduler::Schedule'));
  for (const [index, { Properties: schedule }] of schedules.entries()) {
    const id: string = schedule.Target.Arn['Fn::GetAtt'][0];
    const { Environment, Timeout } = functions[id]?.['Properties'] ?? {};
    const deployed = JSON.parse(flatten(Environment.Variables.RELAYBOX_DATABASE, () => '1'));
    const settings = readSettings({
      // Its own secret gives each function its own pool, as its own process would.
      RELAYBOX_DATABASE: JSON.stringify({ ...deployed, ...here, secretArn: id }),
      RELAYBOX_SWEEP_SECONDS: Environment.Variables.RELAYBOX_SWEEP_SECONDS,
      RELAYBOX_INBOX_SOURCE: 'payments',
      RELAYBOX_WAKE_QUEUE_URL: `${endpoint}/1/wake`,
      AWS_ENDPOINT_URL_SQS: endpoint,
    });
    const kinds: Record<string, () => Run> = {
      Relay: () => relayFor(lambdaEngine)({ settings, destinations: new Map([['orders', publisher]]) }),
      Ingest: () => ingestFor(lambdaEngine)({ settings }),
      Maintain: () => maintainFor(adminEngine)({ settings }),
      Handler: () => inboxHandlerFor(lambdaEngine)({ settings, messageType: id }, () => undefined),
    };
    const [kind = ''] = /(?<=^Relaybox)[A-Z][a-z]+?(?=Function|payments|\d)/.exec(id) ?? [];
    const invoke = (
      (fn) => (event: unknown) =>
        fn(event, lambdaContext({ timeoutSeconds: Timeout }))
    )(kinds[kind]());
    if (kind === 'Relay')
      wakeRelay = (body) =>
        invoke({ Records: [{ ...sqsEvent(order()).Records[0], body, messageAttributes: {} }] });
    const cron = new Cron(schedule.ScheduleExpression.slice(5, -3).replace('?', '*').replace('0/', '*/'), {
      timezone: 'UTC',
    });
    // EventBridge Scheduler may fire at any second of the minute. Here the schedules spread over all of it.
    const lateMs = (index / (schedules.length - 1)) * 59 * SECOND;
    for (const tick of cron
      .nextRuns(1_440, new Date(MIDNIGHT - SECOND))
      .filter((each) => +each < MIDNIGHT + DAY))
      agenda.push({ at: +tick + lateMs, run: () => invoke(JSON.parse(schedule.Target.Input)) });
  }

  return {
    schedules,
    published,
    awake: database.awake,
    async runUntil(end: number): Promise<void> {
      for (;;) {
        const [next] = agenda.sort((one, other) => one.at - other.at);
        await moveTo(Math.min(next?.at ?? end, end));
        if (next === undefined || next.at >= end) break;
        await agenda.shift()?.run();
      }
    },
    async add(delaySeconds: number): Promise<void> {
      const client = await db.pool.connect();
      await client.query('BEGIN');
      await postgresOutbox().add(client, { ...order(), delaySeconds });
      await client.query('COMMIT').finally(() => client.release());
      await wakeRelay('{}');
    },
    async awakeShare(): Promise<number> {
      await closeConnections();
      return database.awake.reduce((sum, { from, until }) => sum + until - from, 0) / DAY;
    },
  };
}

test('with five handlers, the database is awake for at most 12% of an idle day', async ({ annotate }) => {
  const system = await sleepingSystem();
  await system.runUntil(MIDNIGHT + DAY);
  const share = await system.awakeShare();
  await annotate(`awake for ${(share * 100).toFixed(1)}% of the day`);
  expect([system.schedules.length, system.awake.length]).toEqual([8, 24]);
  expect(share).toBeLessThanOrEqual(0.12);
});

test('a message delayed by 3 h 20 min is published within a minute, and the database sleeps meanwhile', async ({
  annotate,
}) => {
  const system = await sleepingSystem();
  await system.runUntil(MIDNIGHT + 10 * MINUTE);
  const due = Date.now() + 3 * HOUR + 20 * MINUTE;
  await system.add((due - Date.now()) / SECOND);
  await system.runUntil(MIDNIGHT + 5 * HOUR);
  const lateSeconds = system.published.map((at) => (at - due) / SECOND);
  await annotate(`published ${lateSeconds} s after its time`);
  expect(lateSeconds).toHaveLength(1);
  expect(Math.abs(lateSeconds[0])).toBeLessThan(60);
  // Five sweeps, the add and the publish.
  expect(system.awake).toHaveLength(7);
});
