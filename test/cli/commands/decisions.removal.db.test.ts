/** `discard --state any` removes a tenant, and a discard says what it has left. */
import { afterAll, afterEach, beforeEach, expect, onTestFinished, test } from 'vitest';
import { Rejected } from '../../../shared/index.ts';
import { closeConnections } from '../../../shared/lambda/runtime/connections.ts';
import { State } from '../../../shared/message/message.ts';
import { operate } from '../../../shared/operations/operate.ts';
import { cron } from '../../../shared/schedule/index.ts';
import { cli, fakeLambda } from '../../support/cli.ts';
import { inboxHandler, ofEngine, openBox, withTransaction } from '../../support/engine/box.ts';
import { adminEngine } from '../../support/engine/lambda.ts';
import { atTerminal } from '../../support/terminal.ts';

const box = await openBox();
const database = adminEngine.connect({ url: box.url }, {}, { max: 2 });
const ask = (request: object) => operate(database.operations, request);

type Asked = { command: string; state?: string };
/** Runs before the function answers each request. */
let beforeRequest: (request: Asked) => unknown;
const lambda = await fakeLambda(async (_, request) => {
  await beforeRequest(request as Asked);
  return await ask(request as Asked);
});
afterEach(closeConnections);
afterAll(async () => {
  await lambda.stop();
  await database.end();
  await box.close();
});

const TABLES = {
  inbox: ofEngine({ postgres: 'inbox_messages', sqlserver: 'InboxMessages' }),
  outbox: ofEngine({ postgres: 'outbox_messages', sqlserver: 'OutboxMessages' }),
};
const NONE_LEFT = 'No pending or Failed message matches any more.';

const discard = (...flags: string[]) => ['discard', '--all', ...flags, '--reason', 'closed'];
const REMOVE = discard('--tenant', 'gym-7', '--state', 'any');
const run = (words: string[]) => cli([...words, '--yes', '--function', 'maintain'], lambda.env);

/** The states of a tenant's rows in both boxes, sorted. */
async function statesOf(tenant: string): Promise<number[]> {
  const rowsOf = (table: string) => `SELECT State AS state FROM ${table} WHERE Tenant = '${tenant}'`;
  const rows = await box.query(`${rowsOf(TABLES.inbox)} UNION ALL ${rowsOf(TABLES.outbox)}`);
  return rows.map(({ state }) => Number(state)).sort();
}

function once(fits: (request: Asked) => boolean, work: () => unknown): void {
  beforeRequest = (request) => {
    if (!fits(request)) return;
    beforeRequest = () => {};
    return work();
  };
}

const requeueCharges = () =>
  ask({ command: 'requeue', all: true, messageType: 'charge', tenant: 'gym-7', blocking: false });

const handler = inboxHandler({
  charge: { handle: () => Promise.reject(new Rejected('no card')) },
  digest: { schedule: () => cron('0 7 1 1 *', 'UTC'), handle() {} },
});

/** Each gym gets 6 inbox rows and 2 outbox rows. Three are Failed, and one of those has a message parked behind it. */
beforeEach(async () => {
  beforeRequest = () => {};
  await box.reset();
  for (const tenant of ['gym-7', 'gym-70']) {
    const own = { tenant, payload: {} };
    await withTransaction(
      async ({ inbox, outbox }) => {
        await inbox.add([
          { ...own, messageType: 'charge' },
          { ...own, messageType: 'charge', partitionKey: tenant },
          { ...own, messageType: 'charge', partitionKey: tenant },
          { ...own, messageType: 'remind' },
          { ...own, messageType: 'remind', jobKey: tenant, delaySeconds: 86_400 },
          { ...own, messageType: 'digest', jobKey: tenant, repeat: true },
        ]);
        for (const destination of ['mails', 'gone'])
          await outbox.add({ ...own, destination, messageType: 'mail' });
      },
      { context: box.context() },
    );
  }
  await box.query(`UPDATE ${TABLES.outbox} SET State = ${State.Failed} WHERE Destination = 'gone'`);
  await handler({}, box.context());
  expect(await statesOf('gym-7')).toEqual([0, 0, 0, 0, 0, 3, 3, 3]);
});

test("one command removes a tenant, and says what a running job and a colleague's requeue have left", async () => {
  const neighbour = await statesOf('gym-70');
  const [started, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  onTestFinished(() => released.resolve());
  const own = { tenant: 'gym-7', payload: {} };
  await withTransaction(({ inbox }) => inbox.add({ ...own, messageType: 'export' }), {
    context: box.context(),
  });
  const running = inboxHandler({ messageType: 'export' }, async (_, { outbox }) => {
    started.resolve();
    await released.promise;
    await outbox.add({ ...own, destination: 'mails', messageType: 'mail' });
  })({}, box.context());
  await started.promise;
  // The requeued message is in neither state when the command comes to that state.
  once(({ state }) => state === 'failed', requeueCharges);

  const first = await run(REMOVE);
  expect(first.stdout).toMatch(/^7 discarded, 1 refused\n.*leased by a handler.*This ends 1 schedule\./s);
  expect(first.stdout).toContain(
    'The filters still match 1 pending message in the inbox and 1 running message in the inbox.\nRun it again',
  );
  expect(first.code).toBe(1);

  released.resolve();
  await running;
  const second = await run(REMOVE);
  expect([second.code, second.stdout]).toEqual([0, expect.stringContaining(`2 discarded\n${NONE_LEFT}`)]);
  expect(await statesOf('gym-7')).toEqual([State.Processed, ...Array(9).fill(State.Discarded)]);
  expect(await statesOf('gym-70')).toEqual(neighbour);
});

test('a worker that runs between the requests gets no parked message', async () => {
  const handled: unknown[] = [];
  const worker = inboxHandler({ messageType: 'charge' }, ({ id }) => void handled.push(id));
  beforeRequest = () => worker({}, box.context());
  expect([(await run(REMOVE)).code, handled]).toEqual([0, []]);
});

test('a confirmed removal takes what it has counted, and exits with 1 for what came later', async () => {
  const person = atTerminal([...REMOVE, '--json', '--url', box.url]);
  expect(await person.question()).toMatch(/^Really discard 8 messages\?.* This ends 1 schedule\./);
  const late = { tenant: 'gym-7', destination: 'mails', messageType: 'mail', payload: {} };
  await withTransaction(({ outbox }) => outbox.add(late), { context: box.context() });

  const { code, json } = await person.yes();
  const found = [{ box: 'outbox', kind: 'pending', count: { count: 1 } }];
  expect([code, json()]).toMatchObject([1, { changed: { length: 8 }, refused: [], left: { found } }]);
});

test.each([
  ['is requeued', requeueCharges, '1 pending message'],
  ['fails', () => handler({}, box.context()), '1 Failed message'],
])('the count finds a message that %s between its searches', async (change, work, words) => {
  const arrive = async () => {
    const job = { tenant: 'gym-7', messageType: 'charge', payload: {} };
    await withTransaction(({ inbox }) => inbox.add(job), { context: box.context() });
    if (change === 'is requeued') await handler({}, box.context());
    once(({ command }) => command === 'list', work);
  };
  once(({ command }) => command === 'list', arrive);
  const { code, stdout } = await run(REMOVE);
  expect([code, stdout]).toEqual([1, expect.stringContaining(words)]);
});

test('a removal whose count fails says what it has discarded, and exits with 1', async () => {
  beforeRequest = ({ command }) => command === 'list' && Promise.reject(new Error('out of memory'));
  const { code, stdout, stderr } = await run(REMOVE);
  expect([code, stdout]).toEqual([1, expect.stringMatching(/^8 discarded\n.*did not finish/s)]);
  expect(stderr).toContain('out of memory');
});

test.each([[[]], [['--dry-run']]])('a misspelt tenant matches nothing, and is told so: %j', async (flags) => {
  const { code, stdout } = await run(discard('--tenant', 'gym7', '--state', 'any', ...flags));
  expect([code, stdout]).toEqual([0, expect.stringContaining('Nothing matches.')]);
});

test('a removal in one box succeeds, and names what is in the other', async () => {
  const { code, stdout } = await run([...REMOVE, '--inbox']);
  expect([code, stdout]).toEqual([
    0,
    expect.stringMatching(
      /still match 1 pending message in the outbox and 1 Failed message in the outbox\.\n$/,
    ),
  ]);
});

test.each([
  ['pending', '2 Failed messages in the inbox and 1 Failed message in the outbox'],
  ['failed', '3 pending messages in the inbox, 1 schedule in the inbox and 1 pending message in the outbox'],
])('a discard of the %s messages succeeds, and names those in the other state', async (state, words) => {
  const { code, stdout } = await run(discard('--tenant', 'gym-7', '--state', state));
  expect([code, stdout]).toEqual([0, expect.stringContaining(`The filters still match ${words}.`)]);
});
