/** Two operators requeue and discard beside workers, and stop partway. A ledger has what their commands reported. */
import { afterAll, beforeEach, describe, expect, it } from 'vitest';
import { seeded } from '../../../../local/demo/random.ts';
import { State } from '../../../../shared/message/message.ts';
import { pagesOf } from '../../../../shared/operations/requests/pages.ts';
import type { RequestFor } from '../../../../shared/operations/requests/requests.ts';
import { inOneChange, Selection } from '../../../../shared/operations/requests/selection.ts';
import type { Changed } from '../../../../shared/operations/responses/index.ts';
import { oneOrAll } from '../../../support/depth.ts';
import { engine } from '../../../support/engine/engine.ts';
import { failedColumns, operatingOn } from '../../../support/engine/operations.ts';
import { daysAgo, secondsFromNow } from '../../../support/engine/values.ts';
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

/** Each of the cases with each seed. */
const withSeeds = (...cases: object[]) =>
  oneOrAll([1, 2, 3, 4]).flatMap((seed) => cases.map((one) => ({ ...one, seed })));

const idsOf = (messages: readonly { readonly id: unknown }[]) => messages.map(({ id }) => String(id)).sort();

describe.each(['outbox', 'inbox'] as const)('in the %s', (box) => {
  it.each(withSeeds({ endsByAsking: false }, { endsByAsking: true }))(
    'reports are true, nothing discarded runs, and keys keep their order: %j',
    async ({ seed, endsByAsking }) => {
      const random = seeded(seed);
      const backlog = keyedBacklog(db, box, random);
      const skipped = await backlog.addSkipped(4, 20);
      const stuck = await backlog.addStuck(5, 8);
      const ledger: { id: string; action: Action; by: string }[] = [];
      const refusals = new Set<string>();

      async function run(by: string, action: Action, asksFirst: boolean, limit: number, pages: number) {
        const request = { ...actions[action], by, reason: action };
        const part = { all: true, ...backlog.lane, limit };
        const stop = new AbortController();
        let changes = 0;
        async function send(sent: Request) {
          const answer = await ask(sent);
          if (sent.dryRun) return answer;
          for (const { reason } of answer.refused) refusals.add(reason);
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

      const finish = (by: string) =>
        run(by, by === 'ada' ? 'requeue' : 'discard pending', endsByAsking, 9, Infinity);
      // The plans are drawn first, so that they don't depend on who is faster.
      const upTo = (most: number) => 1 + Math.floor(random() * most);
      const operators = ['ada', 'bob'].map((by) => {
        const order = Object.keys(actions) as Action[];
        order.push(...order.splice(0, upTo(3)));
        const plan = order.map((action) => [action, random() < 0.5, 3 + upTo(8), upTo(3)] as const);
        return async () => {
          for (const step of plan) await run(by, ...step);
          await finish(by);
        };
      });
      await Promise.all(operators.map((operator) => operator()));
      // On a slow machine, one can outwait the other's lock. Each then tries again, as that refusal advises.
      if ([...refusals].some((reason) => /locked|bucket/.test(reason)))
        for (const by of ['ada', 'bob']) await finish(by);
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
      expect(idsOf(discarded), `refused: ${[...refusals].join(' | ')}`).toEqual(
        expect.arrayContaining(idsOf(stuck)),
      );
      expect(idsOf(backlog.ran)).toEqual(reported('requeue').filter((id) => !idsOf(discarded).includes(id)));
      expect(backlog.outOfTurn()).toEqual([]);
    },
  );

  const signed = { by: 'ada', reason: 'junk' };
  const watch = { signal: new AbortController().signal, onPage() {} };

  describe.each(['a script', 'a person', 'a list of ids'] as const)('a discard by %s', (who) => {
    const cases = withSeeds(...[1, 2, 3, 4].map((running) => ({ running })));
    it.each(cases)('leaves no hole after any page, while heads run: %j', async ({ seed, running }) => {
      const random = seeded(seed);
      const upTo = (most: number) => 1 + Math.floor(random() * most);
      const backlog = keyedBacklog(db, box, random);
      const entries = [...(await backlog.addRunning(3, 9, running)), ...(await backlog.addStuck(3, 9))];
      const action = { command: 'discard', ...signed } as const;
      // Pages this small end inside keys, and among the messages that one worker holds.
      const part = { all: true, ...backlog.lane, state: 'pending', limit: 1 + upTo(4) };
      const reported: Changed[] = [];
      async function send(request: Request) {
        const answer = await ask(request);
        if (request.dryRun) return answer;
        reported.push(...answer.changed);
        expect(await backlog.behindHoles()).toEqual([]);
        // A lease ends just after the discard has met it, so the next page could take what it had held.
        if (answer.refused.length > 0 && random() < 0.7) await backlog.endLeases();
        if (random() < 0.1)
          await ask({ command: 'requeue', now: true, all: true, ...backlog.lane, limit: 1 });
        if (random() < 0.15) {
          // Only another program leases outbox rows, and it knows no keys. So the relay does not wait for it.
          if (box === 'outbox') await backlog.endLeases();
          await backlog.work();
        }
        return answer;
      }

      if (who === 'a script') await Array.fromAsync(pagesOf((after) => send({ ...action, ...part, after })));
      else if (who === 'a person')
        await (await Selection.count(send, { action, parts: [part] }, watch)).change({}, watch);
      else {
        const [ids, next] = [entries.map(({ id }) => id), inOneChange(send)];
        while (ids.length > 0) await next({ ...action, ids: ids.splice(-part.limit) });
      }
      await backlog.endLeases();
      await backlog.work();

      expect(await backlog.behindHoles()).toEqual([]);
      expect(idsOf(await db.rows(box, { state: State.Discarded }))).toEqual(idsOf(reported));
      expect(reported.length).toBeGreaterThan(9);
    });
  });

  const changes = ['discard', 'requeue'].flatMap((command) =>
    [false, true].map((byIds) => ({ command, byIds })),
  );
  it.each(withSeeds(...changes))(
    'no change takes a message that has failed again unseen: %j',
    async ({ seed, command, byIds }) => {
      const random = seeded(seed);
      const backlog = keyedBacklog(db, box, random);
      const entries = await backlog.addSkipped(4, 8);
      const untouched = new Set(entries.map(({ id }) => id));
      const repaired = new Set<string>();
      /** A colleague requeues some messages, and most of those fail again. */
      async function repairSome(): Promise<void> {
        for (const id of [...untouched].filter(() => random() < 0.08)) {
          expect((await ask({ command: 'requeue', ids: [id] })).changed).toHaveLength(1);
          const failure = failedColumns({
            last_error: 'another reason',
            processed_at_utc: secondsFromNow(1),
          });
          if (random() < 0.7) await db.update(box, failure, { id });
          untouched.delete(id);
          repaired.add(id);
        }
      }
      async function send(request: Request) {
        if (!request.dryRun) await repairSome();
        const answer = await ask(request);
        if (!request.dryRun) for (const { id } of answer.changed) untouched.delete(id);
        return answer;
      }
      const action = { command, ...signed } as const;
      const parts = byIds ? [{ ids: [...untouched] }] : [{ all: true, ...backlog.lane, limit: 5 }];
      const selection = await Selection.count(send, { action, parts }, watch);
      await repairSome();
      await selection.change({}, watch);

      expect(repaired.size).toBeGreaterThan(0);
      expect(idsOf(selection.refused)).toEqual([...repaired].sort());
      expect(idsOf(selection.changed)).toEqual(idsOf(entries).filter((id) => !repaired.has(id)));
      const discarded = await db.rows(box, { state: State.Discarded });
      expect(idsOf(discarded)).toEqual(action.command === 'discard' ? idsOf(selection.changed) : []);
    },
  );

  /** What workers and producers leave in a row. None of them touches the headers. */
  const unfinished = { state: State.Pending, processed_at_utc: null, next_attempt_at_utc: null };
  const columnsOf = {
    due: unfinished,
    parked: { ...unfinished, ...(box === 'outbox' && { parked: true }) },
    scheduled: { ...unfinished, next_attempt_at_utc: secondsFromNow(3600), retry_count: 0, last_error: null },
    retrying: {
      ...unfinished,
      next_attempt_at_utc: secondsFromNow(60),
      retry_count: 2,
      last_error: 'timeout',
    },
    failed: failedColumns({ next_attempt_at_utc: null }),
  };
  /** Each repair, with the row that it needs. */
  const repairs = [
    [columnsOf.failed, { command: 'requeue' }],
    [columnsOf.failed, { command: 'requeue', payload: '{"fixed":true}' }],
    [columnsOf.retrying, { command: 'requeue', now: true }],
    [{ state: State.Processed, processed_at_utc: daysAgo(1) }, { command: 'replay' }],
  ] as const;

  describe.each(Object.keys(columnsOf) as (keyof typeof columnsOf)[])('of messages shown as %s', (state) => {
    // Only the console has shown the messages before it counts them.
    const ways = [false, true].flatMap((inConsole) => [false, true].map((byIds) => ({ inConsole, byIds })));
    it.each(withSeeds(...ways))(
      'a confirmed discard loses no repair, and takes the rest: %j',
      async ({ seed, inConsole, byIds }) => {
        const random = seeded(seed);
        const lane = box === 'outbox' ? { destination: 'orders' } : { messageType: 'order.placed' };
        const rows = Array.from({ length: 12 }, (_, at) => ({
          ...columnsOf[state],
          ...(state === 'parked' && { partition_key: `k${at}` }),
        }));
        const blocking = failedColumns({ blocks_key: true });
        if (state === 'parked')
          await db.insertMany(
            box,
            rows.map((row) => ({ ...row, ...blocking })),
          );
        await db.insertMany(box, rows);
        const { messages: shown } = await ask({ command: 'list', ...lane, state });
        const untouched = idsOf(shown);
        expect(untouched).toHaveLength(12);

        /** Each repaired message gets back to the state in which it was shown. */
        const repaired: string[] = [];
        async function repair([before, request]: (typeof repairs)[number]): Promise<void> {
          const ids = untouched.splice(Math.floor(random() * untouched.length), 1);
          await db.update(box, before, { id: ids });
          const [changed] = (await ask({ ...request, ids, by: 'bob', reason: 'fixed' })).changed;
          const id = changed?.newId ?? changed?.id ?? '';
          await db.update(box, columnsOf[state], { id });
          repaired.push(id);
        }

        const parts = byIds ? [{ ids: idsOf(shown) }] : [{ all: true, ...lane, state, limit: 5 }];
        const choice = {
          action: { command: 'discard', ...signed } as const,
          parts,
          ...(inConsole && { shown }),
        };
        // An edit gives an outbox message a new id, which a later count would take for a new match.
        for (const each of inConsole ? repairs.filter(([, request]) => !('payload' in request)) : [])
          await repair(each);
        const selection = await Selection.count(ask, choice, watch);
        for (const each of repairs) await repair(each);
        if (state === 'retrying')
          await db.update(box, { retry_count: 3, last_error: 'again' }, { id: untouched });
        await selection.change({}, watch);

        expect(idsOf(selection.changed)).toEqual(untouched);
        expect(await db.rows(box, { id: repaired, state: columnsOf[state].state })).toHaveLength(
          repaired.length,
        );
      },
    );
  });
});
