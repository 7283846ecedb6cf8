/** The real maintain function wakes real workers after each of a command's requests. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { seeded } from '../../../local/demo/random.ts';
import { maintainFor } from '../../../shared/lambda/functions/maintain.ts';
import { closeConnections } from '../../../shared/lambda/runtime/connections.ts';
import { readSettings } from '../../../shared/lambda/settings/environment.ts';
import { State } from '../../../shared/message/message.ts';
import { keyedBacklog } from '../../shared/operations/changing/keyed-backlog.ts';
import { cli, fakeLambda } from '../../support/cli.ts';
import { engine } from '../../support/engine/engine.ts';
import { adminEngine } from '../../support/engine/lambda.ts';
import { atTerminal } from '../../support/terminal.ts';

const db = await engine.createDatabase();

let wakes = 0;
/** Stands in for the wake queues. */
const sqs = createServer((request, response) => {
  request.resume().on('end', () => {
    wakes++;
    response.end('{}');
  });
});
await once(sqs.listen(0, '127.0.0.1'), 'listening');
const endpoint = `http://127.0.0.1:${(sqs.address() as AddressInfo).port}`;
const maintain = maintainFor(adminEngine)({
  settings: readSettings({
    RELAYBOX_DATABASE_URL: db.url,
    AWS_ENDPOINT_URL_SQS: endpoint,
    RELAYBOX_WAKE_QUEUE_URL: `${endpoint}/000000000000/relay`,
    RELAYBOX_INBOX_WAKE_QUEUE_URLS: JSON.stringify({ 'order.placed': `${endpoint}/000000000000/handler` }),
  }),
});

/** The woken worker ends before the command gets its answer, so it runs all that the request has freed. */
let worker: () => Promise<void>;
const lambda = await fakeLambda(async (_, request) => {
  const before = wakes;
  const answer = await maintain(request);
  if (wakes > before) await worker();
  return answer;
});

beforeEach(async () => {
  for (const name of ['AWS_REGION', 'AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY']) vi.stubEnv(name, 'test');
  wakes = 0;
  await db.clear();
});
afterEach(() => vi.unstubAllEnvs());
afterAll(async () => {
  sqs.close();
  await lambda.stop();
  await closeConnections();
  await db.drop();
});

const FUNCTION = ['--function', 'maintain'];
const byScript = (args: string[]) => cli([...args, '--yes', ...FUNCTION], lambda.env);

async function byPerson(args: string[]) {
  const person = atTerminal([...args, ...FUNCTION], lambda.env);
  await person.question();
  return await person.yes();
}

describe.each(['outbox', 'inbox'] as const)('in the %s', (box) => {
  function arrange() {
    const backlog = keyedBacklog(db, box, seeded(1));
    worker = backlog.work;
    return backlog;
  }

  it.each([
    ['a script that selects the backlog', byScript, false],
    ['a person who selects the backlog', byPerson, false],
    ['a script that lists the ids, heads first', byScript, true],
  ])('a discard of several pages frees none of its messages: %s', async (_, run, byIds) => {
    const backlog = arrange();
    const stuck = await backlog.addStuck(30, 40);
    const selection = byIds ? stuck.map(({ id }) => id) : ['--all', ...backlog.flags, '--state', 'pending'];
    const { code, stdout } = await run(['discard', ...selection, '--reason', 'junk']);
    expect([code, stdout, backlog.ran]).toEqual([0, '1,200 discarded\n', []]);
    expect(wakes).toBeGreaterThan(1);
  });

  it('a requeue of more ids than one request takes keeps the order of each key', async () => {
    const backlog = arrange();
    const ids = (await backlog.addSkipped(101, 10)).map(({ id }) => id);
    expect((await byScript(['requeue', ...ids.reverse()])).stdout).toBe('1,010 requeued\n');
    expect([backlog.ran.length, backlog.outOfTurn()]).toEqual([1010, []]);
  });
});

it('a discard stops before the heads if a relay keeps it from their followers', async () => {
  const backlog = keyedBacklog(db, 'outbox', seeded(1));
  await backlog.addStuck(1, 1100);
  const lease = await db.outbox.lease({
    destination: 'orders',
    limit: 64,
    buckets: [...Array(64).keys()],
    leaseMs: 900_000,
  });
  const { code, stdout } = await byScript([
    'discard',
    '--all',
    ...backlog.flags,
    '--state',
    'pending',
    '--reason',
    'junk',
    '--wait',
    '0',
  ]);
  expect(lease).toBeDefined();
  expect([code, stdout]).toEqual([
    1,
    expect.stringMatching(/^0 discarded, (?:999|1,000) refused.*stopped early/s),
  ]);
  expect(await db.count('outbox', { state: State.Pending })).toBe(1100);
});
