import { describe, it } from 'vitest';
import { inboxStoreContract, memoryInbox } from '../../../../shared/store-suite/index.ts';

describe('the in-memory inbox store keeps the contract', () => {
  for (const c of inboxStoreContract(() => memoryInbox())) it(c.name, c.run);
});
