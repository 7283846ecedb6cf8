import { describe, it } from 'vitest';
import { memoryOutbox, outboxStoreContract } from '../../../../shared/store-suite/index.ts';

describe('the in-memory outbox store keeps the contract', () => {
  for (const c of outboxStoreContract(() => memoryOutbox())) it(c.name, c.run);
});
