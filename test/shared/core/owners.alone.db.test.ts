/** Real workers of several deployments on one set of tables. Time passes by ageing their records. */
import { randomUUID } from 'node:crypto';
import { afterAll, afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { Deadline } from '../../../shared/core/deadline.ts';
import { inboxHandlerFor } from '../../../shared/lambda/functions/inbox-handler.ts';
import { relayFor } from '../../../shared/lambda/functions/relay.ts';
import * as own from '../../../shared/lambda/own/index.ts';
import { closeConnections } from '../../../shared/lambda/runtime/connections.ts';
import { HARNESS } from '../../../shared/lambda/runtime/harness.ts';
import { readSettings } from '../../../shared/lambda/settings/environment.ts';
import { maintain } from '../../../shared/operations/maintain.ts';
import { cli } from '../../support/cli.ts';
import { engine } from '../../support/engine/engine.ts';
import { lambdaEngine } from '../../support/engine/lambda.ts';
import { operatingOn } from '../../support/engine/operations.ts';
import { seesPlainConnection } from '../../support/engine/plain-connection.ts';
import { recorder } from '../../support/recorder.ts';

const db = await engine.createDatabase();
const { ask } = operatingOn(db);
const inboxHandler = inboxHandlerFor(lambdaEngine);
const handle = () => {};

let warnings: string[];
/** A process warns once for each of its deployments, so every test names its own. */
let run: string;

beforeEach(async () => {
  await db.clear();
  run = randomUUID().slice(0, 8);
  warnings = [];
  vi.spyOn(process.stderr, 'write').mockImplementation((line) => {
    if (String(line).includes('"level":"WARN"')) warnings.push(JSON.parse(String(line)).message);
    return true;
  });
});
afterEach(async () => {
  vi.restoreAllMocks();
  await closeConnections();
});
afterAll(() => db.drop());

type Settings = ReturnType<typeof readSettings>;

/** Each makes a worker of one lane, or of two in the last case. */
const workers = {
  relay: (settings: Settings, lane: string) => {
    const publisher = { limits: {}, prepare: () => ({}), send: async () => [] };
    return relayFor(lambdaEngine)({ settings, destinations: new Map([[lane, publisher as never]]) });
  },
  handler: (settings: Settings, lane: string) => inboxHandler({ messageType: lane, settings }, handle),
  'handler of several types': (settings: Settings, lane: string) =>
    inboxHandler({ [lane]: { handle }, [`${lane}.second`]: { handle } }, { settings }),
};

interface Given {
  readonly source?: string;
  readonly service?: string;
  readonly host?: boolean;
  readonly lane?: string;
  readonly env?: Record<string, string>;
}

function settingsOf({ source, service, env }: Given): Settings {
  return readSettings({
    RELAYBOX_DATABASE_URL: db.url,
    RELAYBOX_SOURCE: source && `${source}-${run}`,
    POWERTOOLS_SERVICE_NAME: service && `${service}-${run}`,
    ...env,
  });
}

async function pass(minutes: number): Promise<void> {
  const older = (owners: unknown) =>
    (owners as { since: number; seen: number; until: number }[]).map((record) => ({
      ...record,
      since: record.since - minutes * 60_000,
      seen: record.seen - minutes * 60_000,
      until: record.until - minutes * 60_000,
    }));
  for (const { destination, owners } of await db.rows('lanes'))
    await db.update('lanes', { owners: JSON.stringify(older(owners)) }, { destination: String(destination) });
  for (const { message_type, owners } of await db.rows('inboxLanes'))
    await db.update(
      'inboxLanes',
      { owners: JSON.stringify(older(owners)) },
      { message_type: String(message_type) },
    );
}

/** What the person on call learns: the doctor's finding, and whether the alarm's metric is above zero. */
async function verdict(): Promise<'silent' | 'mentioned' | 'pages'> {
  const { findings } = await ask({ command: 'doctor' });
  const [finding, ...others] = findings.filter(({ check }) => check === 'shared-tables');
  expect(others).toEqual([]);
  const telemetry = recorder();
  await maintain(db.maintenance, { telemetry, deadline: Deadline.in(60_000) });
  expect(telemetry.counts.SharedTables !== 0).toBe(finding?.severity === 'problem');
  if (finding?.severity === 'problem') return 'pages';
  return finding?.todo ? 'mentioned' : 'silent';
}

const orders = { source: 'orders', service: 'Orders' };
const billing = { source: 'billing', service: 'Billing' };

describe.each(Object.entries(workers))('a %s', (_, make) => {
  /** Each deployment's worker runs once, in a new instance. */
  async function work(...deployments: Given[]): Promise<void> {
    for (const given of deployments) {
      const context = given.host ? { shutdown: new AbortController().signal } : {};
      await make(settingsOf(given), given.lane ?? 'events')({}, context);
      await closeConnections();
    }
  }

  async function workFor(minutes: number, every: number, ...deployments: Given[]): Promise<void> {
    await work(...deployments);
    for (let passed = 0; passed < minutes; passed += every) {
      await pass(every);
      await work(...deployments);
    }
  }

  test('warns once of another service on its lane, with both names, and the overlap pages after 15 minutes', async () => {
    await work(orders);
    expect(warnings).toEqual([]);
    await workFor(14, 7, billing, orders);
    expect(warnings).toHaveLength(2);
    for (const name of ['orders', 'Orders', 'billing', 'Billing'])
      expect(warnings).toEqual(Array(2).fill(expect.stringContaining(`"${name}-${run}"`)));
    expect(await verdict()).toBe('mentioned');

    await pass(1);
    await work(orders);
    expect(await verdict()).toBe('mentioned');
    await work(billing);
    expect(await verdict()).toBe('pages');
  });

  test('tells a preview stage from production by its service name', async () => {
    await workFor(16, 16, orders, { ...orders, service: 'Orders-pr-12' });
    expect(await verdict()).toBe('pages');
  });

  test('stops paging after one of the two has left, and then forgets it', async () => {
    await workFor(16, 16, orders, billing);
    await workFor(18, 9, orders);
    expect(await verdict()).toBe('mentioned');
    await workFor(1, 1, orders);
    expect(await verdict()).toBe('silent');
  });

  test('warns in a copy that is a week old, and never pages there', async () => {
    await workFor(60, 60, orders);
    await pass(7 * 24 * 60);
    const staging = { ...orders, service: 'Staging' };
    await work(staging);
    expect(warnings).toEqual([expect.stringContaining('if this database is a copy')]);
    expect(await verdict()).toBe('mentioned');
    await workFor(20, 20, staging);
    expect(await verdict()).toBe('silent');
  });

  test('does not page for a rename, nor when that is rolled back half an hour later', async () => {
    const renamed = { ...orders, source: 'sales' };
    await workFor(60, 60, orders);
    await workFor(2, 2, renamed, orders);
    await workFor(30, 10, renamed);
    await work(orders);
    expect(await verdict()).toBe('mentioned');
    await workFor(20, 20, orders);
    expect(await verdict()).not.toBe('pages');
  });

  test('keeps paging between the hourly sweeps of a sleeping stage', async () => {
    const sleeping = { ...orders, service: 'Preview', env: { RELAYBOX_SWEEP_SECONDS: '3600' } };
    await work(sleeping);
    await workFor(60, 20, orders);
    await work(sleeping);
    await workFor(58, 29, orders);
    expect(await verdict()).toBe('pages');
  });

  test.each<[string, Given]>([
    ['a host with the same source', { source: 'orders', service: 'container', host: true }],
    ['a worker without a service name', { source: 'orders' }],
    ['a worker without a source', { service: 'Orders' }],
    ['a service on other lanes', { ...billing, lane: 'invoices' }],
    ['a service that shares on purpose', { ...billing, env: { RELAYBOX_SHARED_TABLES: 'accepted' } }],
  ])('is silent beside %s', async (_, other) => {
    await workFor(16, 16, orders, other);
    expect(warnings).toEqual([]);
    expect(await verdict()).toBe('silent');
  });

  test('tells a host with another source from the functions', async () => {
    await workFor(16, 16, orders, { ...billing, host: true });
    expect(await verdict()).toBe('pages');
  });

  test('records every deployment when several start at once', async () => {
    const stages = ['a', 'b', 'c', 'd', 'e'].map((service) => settingsOf({ ...orders, service }));
    await Promise.all(stages.map((settings) => make(settings, 'events')({})));
    const { lanes } = await ask({ command: 'status' });
    expect(lanes[0]?.sharing?.deployments).toHaveLength(5);
  });
});

test('a worker that records nothing, as in an earlier release, leaves the records alone', async () => {
  await workers.relay(settingsOf(orders), 'events')({});
  await workers.handler(settingsOf(orders), 'events')({});
  const owners = async () =>
    [...(await db.rows('lanes')), ...(await db.rows('inboxLanes'))].map((row) => row.owners);
  const before = await owners();
  await db.outbox.recordCycle(['events'], 3600);
  const lane = { consumer: '', messageType: 'events', onFailedKey: 'block' } as const;
  await db.inbox.claim({ ...lane, limit: 1, maxBytes: 1000, leaseMs: 1000 });
  expect(await owners()).toEqual(before);
});

test("a store of the application's can clone its requests, and the lane still gets its record", async () => {
  const { inbox } = db.instance();
  const store = { ...inbox, claim: (request) => inbox.claim(structuredClone(request)) };
  await own.inboxHandler({ messageType: 'events', store, settings: settingsOf(orders) }, handle)({});
  expect(await db.rows('inboxLanes')).toMatchObject([
    { owners: [{ deployment: { source: `orders-${run}` } }] },
  ]);
});

test('a handler in the test kit is no deployment', async () => {
  await workers.handler(settingsOf(orders), 'events')({});
  const harness = { settings: settingsOf(billing), telemetry: recorder() };
  await inboxHandler({ messageType: 'events' }, handle)({}, { [HARNESS]: harness } as object);
  expect(harness.telemetry.lines).toEqual([]);
  expect(await verdict()).toBe('silent');
});

test('doctor and trace mention both deployments, and doctor exits with 1 only for an overlap', async () => {
  const work = async () => {
    for (const each of [orders, billing]) await workers.relay(settingsOf(each), 'events')({});
  };
  const bothNames = new RegExp(
    `the destination events.*"orders-${run}".*"billing-${run}".*a schema or a database`,
    's',
  );
  await work();
  const id = await db.insert('outbox', {
    destination: 'events',
    state: 2,
    processed_at_utc: new Date().toISOString(),
  });
  const [doctor, trace] = await Promise.all([
    cli(['doctor', '--url', db.url]),
    cli(['trace', id, '--url', db.url]),
  ]);
  expect(doctor).toMatchObject({
    code: (await seesPlainConnection(db)) ? 1 : 0,
    stdout: expect.stringMatching(/^NOTE +shared-tables/m),
  });
  expect(doctor.stdout).toMatch(bothNames);
  expect(trace).toMatchObject({ code: 0, stdout: expect.stringMatching(bothNames) });

  await pass(15);
  await work();
  expect(await cli(['doctor', '--url', db.url])).toMatchObject({
    code: 1,
    stdout: expect.stringMatching(bothNames),
  });
});
