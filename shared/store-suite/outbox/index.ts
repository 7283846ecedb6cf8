import { completeOutboxStore } from '../../outbox/store/complete.ts';
import { type ContractCase, collect } from '../case.ts';
import { adding } from './adding.ts';
import { cancelling } from './cancelling.ts';
import { concurrency } from './concurrency.ts';
import { ending } from './ending.ts';
import { foreign } from './foreign.ts';
import type { FullOutboxHarness, OutboxHarness } from './harness.ts';
import { keys } from './keys.ts';
import { lanes } from './lanes.ts';
import { leasing } from './leasing.ts';
import { reading } from './reading.ts';
import { settling } from './settling.ts';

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
  return collect<OutboxHarness, FullOutboxHarness>(setup, completeOutboxStore, [
    adding,
    cancelling,
    leasing,
    reading,
    settling,
    ending,
    keys,
    lanes,
    concurrency,
    foreign,
  ]);
}
