import * as fc from 'fast-check';
import { defaults } from '../../../shared/core/defaults.ts';
import type { State } from '../../../shared/message/message.ts';
import type { ClaimedOutboxMessage, LaneLease, SettleOptions } from '../../../shared/outbox/store/store.ts';
import { outboxHarness } from '../../../shared/store-suite/memory/outbox-harness.ts';
import { releaseFollowers } from '../../../shared/store-suite/memory/outbox-settle.ts';
import { OutboxTables } from '../../../shared/store-suite/memory/outbox-tables.ts';
import { now } from '../../../shared/store-suite/memory/record.ts';
import {
  type FullOutboxHarness,
  foreignRow,
  LANE,
  leaseAll,
  outboxRow,
  readAll,
} from '../../../shared/store-suite/outbox/harness.ts';
import { changeRow, HOUR, type Outside, outsideOfModel, outsideSteps, roughly, step } from './world.ts';

const policy = fc.constantFrom('block', 'block', 'skip');

const anyStep = fc.oneof(
  step(5, 'add', {
    rows: fc.array(
      fc.record({
        partitionKey: fc.constantFrom('a', 'a', 'b', null),
        delaySeconds: fc.constantFrom(null, null, null, null, HOUR),
        maxRetries: fc.nat(1),
      }),
      { minLength: 1, maxLength: 6 },
    ),
    lastAgain: fc.boolean(),
  }),
  step(1, 'insert by SQL', {
    state: fc.constantFrom(0, 1),
    lockedForMs: fc.constantFrom(-1000, HOUR * 1000),
  }),
  step(4, 'read', {}),
  step(9, 'settle', {
    readFirst: fc.constantFrom(true, true, false),
    outcomes: fc.array(fc.constantFrom('published', 'published', 'rejected', 'retry', 'wait', 'unsent'), {
      minLength: 1,
      maxLength: 4,
    }),
    afterSuccess: fc.constantFrom('keep', 'delete', 'archive'),
    onFailedKey: policy,
    release: fc.boolean(),
  }),
  step(2, 'release', {}),
  step(1, 'apply policy', { onFailedKey: policy }),
  step(1, 'pause', { paused: fc.constantFrom(true, false, false) }),
  ...outsideSteps,
);

type Step = typeof anyStep extends fc.Arbitrary<infer Each> ? Each : never;

export const outboxHistory = fc.array(anyStep, { maxLength: 60, size: 'max' });

/** The outbox in memory. It has no operators, so their commands are modelled here. */
export function outboxModel(): [FullOutboxHarness, Outside] {
  const tables = new OutboxTables();
  const { named, ...common } = outsideOfModel(() => tables.inOrder(LANE));
  const outside: Outside = {
    ...common,
    async command(command, name) {
      const record = named(name);
      if ((tables.leases.get(`${LANE}/${record.bucket}`)?.until ?? 0) > now()) return false;
      const changed = await common.command(command, name);
      if (changed) record.parked = false;
      if (changed && command === 'discard') releaseFollowers(tables, record);
      return changed;
    },
    async setState(name, state: State) {
      await common.setState(name, state);
      named(name).parked = false;
    },
    remove: async (name) => tables.rows.delete(named(name).row.id),
    repair: async () => tables.inOrder(LANE).map((record) => releaseFollowers(tables, record)),
    passTime: () => common.passTime().then(() => tables.leases.clear()),
  };
  return [outboxHarness(tables), outside];
}

/**
 * Plays steps as a relay would, and returns what each showed. Stores hash to different buckets, so it leases all of
 * them. They also unpark different numbers of rows, so it looks at the first message of each key.
 */
export class OutboxPlayer {
  readonly #harness: FullOutboxHarness;
  readonly #outside: Outside;
  #added = 0;
  /** Both are kept when the lease ends, so that late settles are played too. */
  #lease: LaneLease | undefined;
  #messages: readonly ClaimedOutboxMessage[] = [];

  constructor(harness: FullOutboxHarness, outside: Outside) {
    this.#harness = harness;
    this.#outside = outside;
  }

  async play(step: Step): Promise<unknown> {
    const { store } = this.#harness;
    switch (step.do) {
      case 'add': {
        const rows = step.rows.map((fields) => outboxRow({ ...fields, ...this.#next() }));
        return await store.add([...rows, ...(step.lastAgain ? rows.slice(-1) : [])]);
      }
      case 'insert by SQL':
        return await this.#harness.insertForeignRow(foreignRow({ ...step, ...this.#next() }));
      case 'read':
        return await this.#read();
      case 'settle':
        return [step.readFirst && (await this.#read()), await this.#settle(step)];
      case 'release':
        return await this.#release();
      case 'apply policy': {
        const options = {
          leaseMs: HOUR * 1000,
          afterSuccess: 'keep',
          onFailedKey: step.onFailedKey,
        } as const;
        return await store.applyKeyPolicy(await this.#takeAll(), options);
      }
      case 'pause':
        return await this.#harness[step.paused ? 'pause' : 'resume'](LANE);
      case 'pass time':
        return void (await this.#outside.passTime());
      case 'change': {
        if (step.row % 4 > 0 || step.how.endsWith('SQL')) await this.#release();
        const changed = await changeRow(this.#outside, step);
        // A reset must work without maintenance.
        if (step.how.endsWith('SQL') && step.how !== 'reset by SQL') await this.#outside.repair();
        return changed;
      }
    }
  }

  /** Ids descend, so that a store can't pass by sorting on them. */
  #next() {
    const n = ++this.#added;
    return { id: `00000000-0000-7000-8000-${10 ** 12 - n}`, payload: `m${n}` };
  }

  async #takeAll(): Promise<LaneLease> {
    await this.#release();
    const buckets = [...Array(defaults.buckets).keys()];
    this.#lease = await this.#harness.store.lease({
      destination: LANE,
      limit: buckets.length,
      leaseMs: HOUR * 1000,
      buckets,
    });
    if (!this.#lease) throw new Error('The buckets are free');
    this.#messages = [];
    return this.#lease;
  }

  async #release(): Promise<void> {
    if (this.#lease) await this.#harness.store.release(this.#lease);
  }

  /** The second store first finds the work by itself. Its read parks rows, after which the surveys must agree. */
  async #read() {
    const { store, another } = this.#harness;
    await this.#release();
    const due = await leaseAll(another);
    const found = due ? firstOfEachKey(await readAll(another, due)) : [];
    if (due) await another.release(due);
    const [lane] = await another.survey({ failedKeys: true });
    const lease = await this.#takeAll();
    this.#messages = firstOfEachKey(await readAll(store, lease));
    return {
      found: found.map(({ payload }) => payload),
      read: this.#messages.map(({ payload, retryCount }) => [payload, retryCount]),
      state: lane?.state ?? 'idle',
      next: lane?.state === 'ready' ? 'now' : roughly(lane?.nextDueSeconds),
      failedKeys: lane?.failedKeys.toSorted() ?? [],
    };
  }

  async #settle({ outcomes, afterSuccess, onFailedKey, release }: Extract<Step, { do: 'settle' }>) {
    if (!this.#lease) return undefined;
    const messages = this.#messages;
    this.#messages = [];
    const having = (outcome: string) =>
      messages.filter((_, at) => outcomes[at % outcomes.length] === outcome);
    const failures = (outcome: string, retryInSeconds = 0) =>
      having(outcome).map((message) => ({ message, reason: 'refused', retryInSeconds }));
    const options: SettleOptions = { afterSuccess, onFailedKey, leaseMs: release ? 0 : HOUR * 1000 };
    const { settled, ended, lost, buckets } = await this.#harness.store.settle(
      this.#lease,
      {
        published: having('published'),
        failed: [...failures('retry'), ...failures('wait', HOUR)],
        rejected: failures('rejected'),
      },
      options,
    );
    return {
      settled: settled.toSorted(),
      ended: ended.toSorted(),
      lost: lost.toSorted(),
      buckets: buckets.length,
    };
  }
}

function firstOfEachKey(messages: readonly ClaimedOutboxMessage[]): ClaimedOutboxMessage[] {
  return [...Map.groupBy(messages, (message) => message.partitionKey ?? message).values()].flatMap((ofKey) =>
    ofKey.slice(0, 1),
  );
}
