import { afterAll, beforeEach, expect, it, onTestFinished } from 'vitest';
import { cli, cliMain, startNode } from '../../support/cli.ts';
import { enter, startConsoleProcess } from '../../support/console.ts';
import { engine } from '../../support/engine/engine.ts';
import { failedColumns, operatingOn } from '../../support/engine/operations.ts';
import { daysAgo } from '../../support/engine/values.ts';
import { claimRequest, inboxRow } from '../../support/inbox-rows.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());
beforeEach(() => db.clear());
const { ask, row } = operatingOn(db);

const run = async (line: string) => (await cli([...line.split(' '), '--url', db.url])).stdout;

it.each([
  ['has Failed', {}],
  ['blocked', { partition_key: 'k', blocks_key: true }],
])('status calls a lane "%s" in place of "ready"', async (state, columns) => {
  await row(failedColumns(columns));
  expect(await run('status')).toMatch(new RegExp(`^outbox orders +${state} `, 'm'));
});

it('status shows keys that wait behind a type without a handler', async () => {
  await db.inbox.claim(claimRequest());
  await db.inbox.ingest([
    inboxRow({ partitionKey: 'k', messageType: 'unknown' }),
    inboxRow({ partitionKey: 'k' }),
  ]);
  const status = await run('status');
  expect(status).toMatch(/order\.placed +held up .* behind messages of another type/);
  expect(status).toMatch(/unknown +unserved .* no handler/);
});

it.each([
  ['outbox', { destination: 'orders' }, { destination: 'orders' }],
  ['inbox', { messageType: 'order.placed' }, { message_type: 'order.placed' }],
] as const)(
  'requeue and replay name a pause in the %s, and so does its resume',
  async (box, lane, columns) => {
    const failed = await db.insert(box, { ...failedColumns(), ...columns });
    const processed = await db.insert(box, { state: 2, processed_at_utc: daysAgo(1), ...columns });
    await ask({ command: 'pause', ...lane, by: 'ada', reason: 'INC-12' });
    expect(await run(`requeue ${failed} --yes`)).toMatch(
      /^1 requeued\n1 is still held up\. .* paused by ada/,
    );
    expect(await run(`replay ${processed} --reason tax --yes`)).toContain('paused by ada (INC-12)');
    const flags = box === 'outbox' ? '--destination orders' : '--type order.placed';
    expect(await run(`resume ${flags} --take-over`)).toContain('It had been paused by ada (INC-12).');
  },
);

const screen = 'data:text/javascript,process.stdout.isTTY = process.stderr.isTTY = true';

it('prints no audit record beside an answer on a screen', async () => {
  const id = await row(failedColumns());
  const { ended } = startNode(['--import', screen, cliMain(), 'requeue', id, '--yes', '--url', db.url], {});
  expect(await ended).toMatchObject({ stdout: '1 requeued\n', stderr: '' });
});

it('the console prints its audit records on a screen too, because nothing else keeps them', async () => {
  const running = await startConsoleProcess(['--url', db.url], {
    NODE_OPTIONS: `--import=${encodeURI(screen)}`,
  });
  onTestFinished(async () => void (await running.stop()));
  const ids = [await row(failedColumns())];
  await (await enter(running)).ask({ command: 'discard', ids, by: 'ada', reason: 'junk' });
  await running.stop();
  expect(running.output()).toMatch(/"Operator action".*"discard".*"ada"/);
});
