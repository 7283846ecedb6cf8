/** The same random program runs on an ORM's own pool and on `tx`. `RELAYBOX_TEST_PROGRAMS` sets how many of each shape. */
import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { postgresOutbox } from '../../../shared/engines/postgres/index.ts';
import { closeConnections } from '../../../shared/lambda/postgres/index.ts';
import { recipesAsOrms } from '../../orms/libraries/index.ts';
import { entries } from '../../support/entries.ts';
import { createMigratedDatabase } from '../../support/migrated.ts';
import { orms, type Session } from '../../support/orms.ts';
import { programs, programTables, runProgram, type Shape, type Step } from '../../support/programs.ts';

const numRuns = Number(process.env['RELAYBOX_TEST_PROGRAMS'] ?? 20);
const db = await createMigratedDatabase();
const libraries = [...(await recipesAsOrms()), ...orms.filter(({ name }) => name.includes('bare'))];
await db.pool.query(programTables);
afterAll(() => closeConnections().then(db.drop));

const plainOutbox = postgresOutbox();
const message = (payload: number) => ({ destination: 'orders', messageType: 'order.placed', payload });
const ways = entries(db.url);

/** Returns what is committed, and deletes it. */
async function takeCommitted(): Promise<string[]> {
  const { rows } = await db.pool.query(`
    WITH notes AS (DELETE FROM notes RETURNING step || ' ' || seen AS line),
      added AS (DELETE FROM outbox_messages RETURNING payload || ' added')
    SELECT * FROM notes UNION ALL SELECT * FROM added ORDER BY 1`);
  return rows.map(({ line }) => line);
}

describe.each(libraries)('$name', ({ name, open, inside }) => {
  let own: Session;
  beforeAll(async () => {
    const [session, close] = await open(db.url);
    own = session;
    return close;
  });

  async function compare(steps: Step[], shape: Shape) {
    const addIn = (step: number, session: Session) => plainOutbox.add(session.executor(), message(step));
    await runProgram(steps, own, (step, session) =>
      session ? addIn(step, session) : own.transaction((inner) => addIn(step, inner)),
    );
    const expected = await takeCommitted();
    const committed = await ways[steps.length % ways.length].run(async ({ tx, outbox }) =>
      runProgram(steps, await inside(tx), (step, session) =>
        // The handler's outbox cannot know its sender once transactions begin at different times.
        session && shape === 'overlapping' ? addIn(step, session) : outbox.add(message(step)),
      ),
    );
    expect(await takeCommitted()).toEqual(committed ? expected : []);
    return committed;
  }

  const check = (shape: Shape, holds: (steps: Step[]) => Promise<void>) =>
    fc.assert(fc.property(programs(shape), holds), { numRuns, seed: [...name, ...shape].length });

  test(
    'a program without overlap commits what it commits on its own pool',
    { timeout: numRuns * 30_000 },
    () => check('nested', async (steps) => void expect(await compare(steps, 'nested')).toBe(true)),
  );

  // On bare `tx`, a statement outside any transaction cannot be told from one inside.
  const shapes: Shape[] = name.includes('bare') ? ['together'] : ['together', 'overlapping'];
  test.each(shapes)(
    'a program whose transactions are %s commits the same, or nothing',
    { timeout: numRuns * 30_000 },
    async (shape) => {
      const outcomes = new Set<boolean>();
      await check(shape, async (steps) => void outcomes.add(await compare(steps, shape)));
      expect(outcomes).toContain(true);
    },
  );
});
