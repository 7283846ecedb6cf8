import { refuseUnknownOptions } from '../../core/input.ts';
import { completeInboxStore } from '../../inbox/store/complete.ts';
import { type ContractCase, collect } from '../case.ts';
import { adding } from './adding.ts';
import { claiming } from './claiming.ts';
import { concurrency } from './concurrency.ts';
import { failing } from './failing.ts';
import { foreign } from './foreign.ts';
import { handling, idling } from './handling.ts';
import type { FullInboxHarness, InboxHarness } from './harness.ts';
import { ingesting } from './ingesting.ts';
import { keys } from './keys.ts';
import { limits } from './limits.ts';
import { receipts } from './receipts.ts';
import { surveying } from './surveying.ts';

/**
 * The cases that every inbox store must pass. They work with any test runner.
 *
 * @example
 * ```ts
 * import { inboxStoreContract } from 'relaybox/store-suite';
 * import { describe, it } from 'node:test';
 *
 * describe('my inbox store', () => {
 *   for (const c of inboxStoreContract(setup)) it(c.name, c.run);
 * });
 * ```
 * @param setup makes a harness with empty tables; called once per case, which closes it
 * @param options `keepsIdleTransactions` skips the cases that need the server to end idle transactions, which SQL Server does not
 */
export function inboxStoreContract(
  setup: () => Promise<InboxHarness>,
  options: { readonly keepsIdleTransactions?: boolean } = {},
): ContractCase[] {
  refuseUnknownOptions('inboxStoreContract', options, ['keepsIdleTransactions']);
  const { keepsIdleTransactions = false } = options;
  const groups = [
    ingesting,
    adding,
    claiming,
    handling,
    keys,
    failing,
    limits,
    surveying,
    receipts,
    concurrency,
    foreign,
  ];
  return collect<InboxHarness, FullInboxHarness>(
    setup,
    completeInboxStore,
    keepsIdleTransactions ? groups : [...groups, idling],
  );
}
