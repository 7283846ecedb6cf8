/** The real maintain function wakes real workers after each of a command's requests. */
import { afterAll, beforeEach, describe, expect, it } from 'vitest';
import { State } from '../../../shared/message/message.ts';
import { wakingFunction } from '../../shared/operations/changing/waking-function.ts';
import { cli } from '../../support/cli.ts';
import { engine } from '../../support/engine/engine.ts';
import { atTerminal } from '../../support/terminal.ts';

const db = await engine.createDatabase();
const lambda = await wakingFunction(db);
beforeEach(() => db.clear());
afterAll(async () => {
  await lambda.stop();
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
  it.each([
    ['a script that selects the backlog', byScript, false],
    ['a person who selects the backlog', byPerson, false],
    ['a script that lists the ids, heads first', byScript, true],
  ])('a discard of several pages frees none of its messages: %s', async (_, run, byIds) => {
    const backlog = lambda.serve(box);
    const stuck = await backlog.addStuck(30, 40);
    const selection = byIds ? stuck.map(({ id }) => id) : ['--all', ...backlog.flags, '--state', 'pending'];
    const { code, stdout } = await run(['discard', ...selection, '--reason', 'junk']);
    expect([code, stdout, backlog.ran]).toEqual([0, '1,200 discarded\n', []]);
    expect(lambda.wakes()).toBeGreaterThan(1);
  });

  it('a requeue of more ids than one request takes keeps the order of each key', async () => {
    const backlog = lambda.serve(box);
    const ids = (await backlog.addSkipped(101, 10)).map(({ id }) => id);
    expect((await byScript(['requeue', ...ids.reverse()])).stdout).toBe('1,010 requeued\n');
    expect([backlog.ran.length, backlog.outOfTurn()]).toEqual([1010, []]);
  });
});

it('a discard stops before the heads if a relay keeps it from their followers', async () => {
  const backlog = lambda.serve('outbox');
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

it('the function refuses a refunded message, a wrong name and the end of a pause, until their flags come', async () => {
  const backlog = lambda.serve('inbox');
  const [{ id } = expect.fail()] = await backlog.addSkipped(1, 1);
  await db.update('inbox', { attempts: '[{"onFailed":true}]' }, { id });
  const run = (line: string) => cli([...line.split(' '), ...FUNCTION], lambda.env);
  expect((await run('pause --type order.placed --reason INC-12 --by ada')).code).toBe(0);
  for (const [line, flag] of [
    [`requeue ${id} --yes`, '--after-on-failed'],
    ['pause --type order.plaecd --reason typo', '--force'],
    ['resume --type order.placed --by pipeline', '--take-over'],
  ] as const) {
    const { code, stdout, stderr } = await run(line);
    expect([code > 0, stdout + stderr, backlog.ran]).toEqual([true, expect.stringContaining(flag), []]);
    expect((await run(`${line} ${flag}`)).code).toBe(0);
  }
  expect(backlog.ran).toMatchObject([{ id }]);
});
