/** Random programs of writes, adds, transactions and local settings, and a way to run them through an ORM. */
import * as fc from 'fast-check';
import type { Session } from './orms.ts';

/** A transaction's number. 0 is the ORM's root object. */
type Owner = number;

export type Step =
  | { readonly do: 'write' | 'read' | 'add' | 'fail' | 'commit' | 'rollback'; readonly in: Owner }
  | { readonly do: 'set'; readonly in: Owner; readonly how: keyof typeof SETTINGS }
  /** Several transactions begin at once, as in `Promise.all`. */
  | { readonly do: 'begin'; readonly in: Owner; readonly begun: readonly Owner[] };

export const ROLE = 'pg_write_all_data';

const SETTINGS = {
  command: (tenant: string) => `/* a comment */ SET LOCAL app.tenant = '${tenant}'`,
  call: (tenant: string) => `SELECT set_config('app.tenant', '${tenant}', true)`,
  function: (tenant: string) => `SELECT set_region('${tenant}')`,
  role: () => `SET LOCAL ROLE ${ROLE}`,
};

const SEEN = `concat_ws(' ', nullif(current_setting('app.tenant', true), ''),
  nullif(current_setting('app.region', true), ''), current_user)`;

export const programTables = `
  CREATE TABLE notes (step integer PRIMARY KEY, seen text);
  GRANT SELECT ON outbox_messages TO ${ROLE};
  CREATE FUNCTION set_region(text) RETURNS text LANGUAGE sql AS $$ SELECT set_config('app.region', $1, true) $$`;

/**
 * - `nested`: only the innermost open transaction acts.
 * - `together`: transactions also begin at once, and take turns. The root object waits for them.
 * - `overlapping`: any transaction and the root object act at any time.
 */
export type Shape = 'nested' | 'together' | 'overlapping';

const ACTIONS = [
  'begin',
  'begin',
  'write',
  'write',
  'read',
  'add',
  'set',
  'set',
  'fail',
  'commit',
  'rollback',
] as const;

export function programs(shape: Shape): fc.Arbitrary<Step[]> {
  const choice = fc.tuple(fc.constantFrom(...ACTIONS), fc.noBias(fc.nat(11)), fc.noBias(fc.nat(11)));
  return fc.array(choice, { minLength: 4, maxLength: 16, size: 'max' }).map((choices) => {
    const steps: Step[] = [];
    /** Each open outermost transaction, followed by those nested in it. */
    let chains: Owner[][] = [];
    let count = 0;
    const end = (chain: Owner[], how: 'commit' | 'rollback') => {
      steps.push({ do: how, in: chain.pop() as Owner });
      chains = chains.filter(({ length }) => length > 0);
    };
    for (const [action, who, variant] of choices) {
      const chain = chains[who % (chains.length + Number(shape === 'overlapping'))];
      const owner = chain?.at(-1) ?? 0;
      if (action === 'write' || action === 'read') steps.push({ do: action, in: owner });
      else if (!chain && action === 'add' && chains.length === 0) steps.push({ do: 'add', in: 0 });
      else if (!chain) {
        const begun = shape === 'together' ? [++count, ++count] : [++count];
        steps.push({ do: 'begin', in: 0, begun });
        chains.push(...begun.map((each) => [each]));
      } else if (action === 'begin') {
        chain.push(++count);
        steps.push({ do: 'begin', in: owner, begun: [count] });
      } else if (action === 'set')
        steps.push({ do: 'set', in: owner, how: Object.keys(SETTINGS)[variant % 4] });
      else if (action === 'add') steps.push({ do: 'add', in: owner });
      else if (action === 'fail') {
        steps.push({ do: 'fail', in: owner });
        // When a savepoint cannot be released, Prisma ends the whole transaction behind the program's back.
        end(chain, chain.length === 1 && variant % 3 === 0 ? 'commit' : 'rollback');
      } else end(chain, action);
    }
    while (chains[0]) end(chains[0], 'commit');
    return steps;
  });
}

/** Runs a program and catches every error, as careless code would. Each write records the settings that it ran with. */
export async function runProgram(
  steps: readonly Step[],
  root: Session,
  add: (step: number, session: Session | undefined) => Promise<unknown>,
): Promise<void> {
  const open = new Map<Owner, { session: Session; end(how: string): Promise<unknown> }>();

  function begin(parent: Session, owner: Owner): Promise<unknown> {
    const began = Promise.withResolvers<void>();
    const work = Promise.withResolvers<void>();
    const done = parent
      .transaction((session) => {
        open.set(owner, {
          session,
          end(how) {
            if (how === 'commit') work.resolve();
            else work.reject(new Error('Changed my mind'));
            return done;
          },
        });
        began.resolve();
        return work.promise;
      })
      .catch(() => undefined);
    return Promise.race([began.promise, done]);
  }

  async function act(step: Step, index: number): Promise<unknown> {
    const session = step.in === 0 ? root : open.get(step.in)?.session;
    if (!session) return;
    switch (step.do) {
      case 'begin':
        return Promise.all(step.begun.map((owner) => begin(session, owner)));
      case 'write':
        return session.run(`INSERT INTO notes VALUES (${index}, ${SEEN})`);
      case 'read':
        return session.run('SELECT count(*)::int FROM pg_am');
      case 'add':
        return add(index, step.in === 0 ? undefined : session);
      case 'set':
        return session.run(SETTINGS[step.how](`t${index}`));
      case 'fail':
        return session.run('SELECT 1 / 0');
      default:
        return open.get(step.in)?.end(step.do);
    }
  }

  for (const [index, step] of steps.entries()) await act(step, index).catch(() => undefined);
}
