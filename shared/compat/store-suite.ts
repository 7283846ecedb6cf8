/** The parts of `relaybox/store-suite` that also serve the stores and harnesses of 0.1.0. */
import { methodsOf } from '../core/methods.ts';
import { State } from '../message/message.ts';
import type { ContractCase } from '../store-suite/case.ts';
import * as suite from '../store-suite/outbox/harness.ts';
import { outboxStoreContract as currentContract } from '../store-suite/outbox/index.ts';
import { type OutboxStore, withNewMethods } from './outbox-store.ts';

/** An outbox row as the suite sees it. */
export interface OutboxRowView extends Omit<suite.OutboxRowView, 'parked'> {
  readonly parked?: boolean;
  /** @deprecated Use `parked`. This one is also true for a Failed message that blocks its key. */
  readonly held?: boolean;
}

/** What you provide to test your outbox store. Each case gets a new harness with empty tables. */
export interface OutboxHarness extends Omit<suite.OutboxHarness, 'inspect'> {
  readonly store: OutboxStore;
  /** A second store on the same tables. Like another process, it shares no memory with the first. */
  readonly another: OutboxStore;
  inspect(id: string): Promise<OutboxRowView | undefined>;
}

/**
 * The cases that every outbox store must pass. They work with any test runner.
 *
 * @example
 * ```ts
 * import { outboxStoreContract } from 'relaybox/store-suite';
 * import { describe, it } from 'node:test';
 *
 * describe('my outbox store', () => {
 *   for (const c of outboxStoreContract(setup)) it(c.name, c.run);
 * });
 * ```
 * @param setup makes a harness with empty tables; called once per case, which closes it
 */
export function outboxStoreContract(setup: () => Promise<OutboxHarness>): ContractCase[] {
  return currentContract(async () => {
    const given = await setup();
    return {
      ...methodsOf(given),
      store: withNewMethods(given.store, [suite.LANE]),
      another: withNewMethods(given.another, [suite.LANE]),
      async inspect(id) {
        const row = await given.inspect(id);
        return row && { ...row, parked: row.parked ?? (row.held === true && row.state !== State.Failed) };
      },
    };
  });
}
