/** Two operators requeue and discard beside workers, and stop partway. A ledger has what their commands reported. */
import { afterAll, beforeEach, describe, expect, it } from 'vitest';
import { seeded } from '../../../../local/demo/random.ts';
import { State } from '../../../../shared/message/message.ts';
import { pagesOf } from '../../../../shared/operations/requests/pages.ts';
import type { RequestFor } from '../../../../shared/operations/requests/requests.ts';
import { Selection } from '../../../../shared/operations/requests/selection.ts';
import type { Changed } from '../../../../shared/operations/responses/index.ts';
import { engine } from '../../../support/engine/engine.ts';
import { operatingOn } from '../../../support/engine/operations.ts';
import { keyedBacklog } from './keyed-backlog.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());
beforeEach(() => db.clear());
const { ask } = operatingOn(db);

type Request = RequestFor<'requeue' | 'discard'>;

const actions = {
  requeue: { command: 'requeue' },
  'discard failed': { command: 'discard', state: 'failed' },
  'discard pending': { command: 'discard', state: 'pending' },
} as const;
type Action = keyof typeof actions;

const idsOf = (messages: readonly { readonly id: unknown }[]) => messages.map(({ id }) => String(id)).sort();

describe.each(['outbox', 'inbox'] as const)('in the %s', (box) => {
  it.each([1, 2, 3, 4])(
    'reports are true, nothing discarded runs, and keys keep their order: seed %i',
    async (seed) => {
      const random = seeded(seed);
      const backlog = keyedBacklog(db, box, random);
      const skipped = await backlog.addSkipped(4, 20);
      const stuck = await backlog.addStuck(5, 8);
      const ledger: { id: string; action: Action; by: string }[] = [];

      async function run(by: string, action: Action, asksFirst: boolean, limit: number, pages: number) {
        const request = { ...actions[action], by, reason: action };
        const part = { all: true, ...backlog.lane, limit };
        const stop = new AbortController();
        let changes = 0;
        async function send(sent: Request) {
          const answer = await ask(sent);
          if (sent.dryRun) return answer;
          await backlog.work();
          if (++changes === pages) stop.abort();
          return answer;
        }
        const changed: Changed[] = [];
        if (asksFirst) {
          const watch = { signal: stop.signal, onPage() {} };
          const selection = await Selection.count(send, { action: request, parts: [part] }, watch);
          await selection.change({}, watch);
          changed.push(...selection.changed);
        } else {
          for await (const page of pagesOf((after) => send({ ...request, ...part, after }))) {
            changed.push(...page.changed);
            if (stop.signal.aborted) break;
          }
        }
        ledger.push(...changed.map(({ id }) => ({ id, action, by })));
      }

      // The plans are drawn first, so that they don't depend on who is faster.
      const upTo = (most: number) => 1 + Math.floor(random() * most);
      const operators = ['ada', 'bob'].map((by) => {
        const order = Object.keys(actions) as Action[];
        order.push(...order.splice(0, upTo(3)));
        const plan = order.map((action) => [action, random() < 0.5, 3 + upTo(8), upTo(3)] as const);
        return async () => {
          for (const step of plan) await run(by, ...step);
          await run(by, by === 'ada' ? 'requeue' : 'discard pending', seed % 2 === 0, 9, Infinity);
        };
      });
      await Promise.all(operators.map((operator) => operator()));
      await backlog.work();

      const reported = (...of: Action[]) => idsOf(ledger.filter(({ action }) => of.includes(action)));
      const discarded = await db.rows(box, { state: State.Discarded });
      const notes = discarded.map(({ id, last_error }) => `${id} ${String(last_error).split('\n')[0]}`);
      const discards = ledger.filter(({ action }) => action !== 'requeue');
      expect(notes.sort()).toEqual(
        discards.map(({ id, by, action }) => `${id} Discarded by ${by}: ${action}`).sort(),
      );
      expect(reported('requeue', 'discard failed'), 'each Failed message gets one of the two').toEqual(
        idsOf(skipped),
      );
      expect(idsOf(discarded)).toEqual(expect.arrayContaining(idsOf(stuck)));
      expect(idsOf(backlog.ran)).toEqual(reported('requeue').filter((id) => !idsOf(discarded).includes(id)));
      expect(backlog.outOfTurn()).toEqual([]);
    },
  );
});
