import * as fc from 'fast-check';
import type {
  ClaimedInboxMessage,
  FullInboxStore,
  InboxSettleResult,
} from '../../../shared/inbox/store/store.ts';
import type { OnFailedKey } from '../../../shared/outbox/store/store.ts';
import { begin, claim, type FullInboxHarness, inboxRow } from '../../../shared/store-suite/inbox/harness.ts';
import { inboxHarness } from '../../../shared/store-suite/memory/inbox-harness.ts';
import { InboxTables } from '../../../shared/store-suite/memory/inbox-tables.ts';
import {
  changeRow,
  choice,
  chosen,
  HOUR,
  type Outside,
  outsideOfModel,
  outsideSteps,
  roughly,
  step,
} from './world.ts';

const messageType = fc.constantFrom('placed', 'placed', 'paid');

const anyStep = fc.oneof(
  step(5, 'ingest', {
    rows: fc.array(
      fc.record({
        messageType,
        partitionKey: fc.constantFrom('a', 'a', 'b', null),
        maxRetries: fc.nat(1),
        unreadable: fc.constantFrom(false, false, false, false, true),
      }),
      { minLength: 1, maxLength: 4 },
    ),
    lastAgain: fc.boolean(),
  }),
  step(1, 'insert by SQL', {
    messageType,
    state: fc.constantFrom(0, 1),
    lockedForMs: fc.constantFrom(-1000, HOUR * 1000),
  }),
  step(8, 'claim', { messageType }),
  step(10, 'settle', {
    message: choice,
    outcome: fc.constantFrom(
      'commit',
      'commit',
      'roll back',
      'retry',
      'wait',
      'refund',
      'end',
      'end',
      'release',
      'renew',
    ),
  }),
  step(1, 'pause', { messageType, paused: fc.constantFrom(true, false, false) }),
  ...outsideSteps,
);

type Step = typeof anyStep extends fc.Arbitrary<infer Each> ? Each : never;

/** A handler's options, which stay the same for a whole history. */
interface Options {
  readonly onFailedKey: OnFailedKey;
  readonly hasOnFailed: boolean;
  readonly maxRetries: number | undefined;
}

export const inboxOptions: fc.Arbitrary<Options> = fc.record({
  onFailedKey: fc.constantFrom('block', 'skip'),
  hasOnFailed: fc.boolean(),
  maxRetries: fc.constantFrom(undefined, 0, 2),
});

export const inboxHistory = fc.array(anyStep, { maxLength: 60, size: 'max' });

/** The inbox in memory. It has no operators, so their commands are modelled here. */
export function inboxModel(): [FullInboxHarness, Outside] {
  const tables = new InboxTables();
  const { named, ...common } = outsideOfModel(() => tables.rows);
  const outside: Outside = {
    ...common,
    async command(command, name) {
      const changed = await common.command(command, name);
      if (changed) Object.assign(named(name), { lostLeases: 0, finalAttempt: null });
      return changed;
    },
    remove: async (name) => tables.rows.splice(tables.rows.indexOf(named(name)), 1),
    // The model has no table of keys that could disagree with its rows.
    repair: async () => undefined,
  };
  return [inboxHarness(tables), outside];
}

/** Plays steps as handlers would, and returns what each showed. */
export class InboxPlayer {
  readonly #harness: FullInboxHarness;
  readonly #store: FullInboxStore;
  readonly #outside: Outside;
  readonly #options: Options;
  #added = 0;
  /** Also those whose lease has ended, so that late settles are played too. */
  readonly #claimed: ClaimedInboxMessage[] = [];

  constructor(harness: FullInboxHarness, outside: Outside, options: Options) {
    this.#harness = harness;
    this.#store = harness.store;
    this.#outside = outside;
    this.#options = options;
  }

  async play(step: Step): Promise<unknown> {
    switch (step.do) {
      case 'ingest': {
        const rows = step.rows.map(({ unreadable, ...fields }) =>
          inboxRow({
            ...fields,
            ...this.#next(),
            ...(unreadable && { partitionKey: null, failedReason: 'unreadable' }),
          }),
        );
        const again = step.lastAgain ? rows.slice(-1).map((row) => ({ ...row, messageType: 'paid' })) : [];
        return await this.#store.ingest([...rows, ...again]);
      }
      case 'insert by SQL':
        return await this.#harness.insertForeignRow({
          ...step,
          ...this.#next(),
          source: 'shop',
          maxRetries: 1,
        });
      case 'claim':
        return await this.#claimAll(step.messageType);
      case 'settle': {
        const message = chosen(this.#claimed, step.message);
        return message && (await this.#settle(message, step.outcome));
      }
      case 'pause':
        return await this.#harness[step.paused ? 'pause' : 'resume']('', step.messageType);
      case 'pass time':
        return void (await this.#outside.passTime());
      case 'change': {
        const changed = await changeRow(this.#outside, step);
        if (step.how.endsWith('SQL')) await this.#outside.repair();
        return changed;
      }
    }
  }

  #next() {
    const name = `m${++this.#added}`;
    return { externalMessageId: name, payload: name };
  }

  /** Stores may divide the due messages into different batches, so this claims until none is left. */
  async #claimAll(messageType: string) {
    const taken: { message: ClaimedInboxMessage; alone: boolean }[] = [];
    let ended = 0;
    for (let more = true; more;) {
      const batch = await claim(this.#store, { ...this.#options, messageType, leaseMs: HOUR * 1000 });
      taken.push(...batch.messages.map((message) => ({ message, alone: batch.alone })));
      ended += batch.ended;
      more = batch.messages.length > 0 || batch.exhausted !== undefined;
    }
    taken.sort((a, b) => a.message.payload.localeCompare(b.message.payload));
    this.#claimed.push(...taken.map(({ message }) => message));
    return {
      ended,
      taken: taken.map(({ alone, message: { payload, attempt, maxRetries, ending, wasUnavailable } }) => ({
        payload,
        attempt,
        maxRetries,
        ending,
        wasUnavailable,
        alone,
      })),
      next: roughly(await this.#store.secondsToNextDue({ consumer: '', messageType })),
    };
  }

  async #settle(message: ClaimedInboxMessage, outcome: Extract<Step, { do: 'settle' }>['outcome']) {
    const store = this.#store;
    if (outcome === 'renew') return (await store.renew([message], HOUR * 1000))?.length;
    if (outcome !== 'roll back') this.#claimed.splice(this.#claimed.indexOf(message), 1);
    if (outcome === 'release') return counted(await store.release([message]), message);
    if (outcome === 'commit' || outcome === 'roll back') {
      const transaction = await begin(store);
      const marked = await (message.ending
        ? store.markEnded(transaction, message, this.#options)
        : store.markProcessed(transaction, message));
      await (marked && outcome === 'commit' ? transaction.commit() : transaction.rollback());
      return marked && toWake(marked.nextTypes, message);
    }
    const retryInSeconds = { retry: 0, refund: 0, wait: HOUR, end: undefined }[outcome];
    const failure = {
      message,
      reason: 'it threw',
      retryInSeconds,
      refund: outcome === 'refund',
      unavailable: outcome === 'refund',
    };
    return counted(await store.markFailed([failure], this.#options), message);
  }
}

function counted({ settled, ended, lost, nextTypes }: InboxSettleResult, message: ClaimedInboxMessage) {
  // A store may name a type after a lost lease too, which costs only a wake.
  return {
    settled: settled.length,
    ended: ended.length,
    lost: lost.length,
    wake: lost.length > 0 || toWake(nextTypes, message),
  };
}

/** A worker claims its own type again anyway. */
function toWake(nextTypes: readonly string[], message: ClaimedInboxMessage): string[] {
  return nextTypes.filter((type) => type !== message.messageType);
}
