import { describe, expect, it } from 'vitest';
import { inboxStoreContract } from '../../../../shared/store-suite/index.ts';
import { type InboxFault, inboxFaults } from '../../../../shared/store-suite/memory/faults.ts';
import { inboxHarness } from '../../../../shared/store-suite/memory/inbox-harness.ts';
import { InboxTables } from '../../../../shared/store-suite/memory/inbox-tables.ts';

/** The case that must catch each fault. Others may fail too. */
const noticedBy: Record<InboxFault, string> = {
  'dedup folds case': 'ids are compared exactly',
  'dedup ignores trailing spaces': 'ids are compared exactly',
  'dedup ignores the consumer': 'each consumer gets its own copy of an event',
  'duplicates within a batch are added': 'a message that appears twice in one batch is stored once',
  'a duplicate of a Processed message is added': 'a duplicate leaves the stored message untouched',
  'claims are shared': 'concurrent claims never share a message or a token',
  'lanes are mixed': 'a claim returns only messages of its type and consumer',
  'sources are mixed': 'a claim for one source skips other sources',
  'bytes ignored': 'a claim is bounded by count and by bytes',
  'attempt not counted in the claim': 'a claim counts an attempt',
  'release counts the attempt': 'a released message is due at once',
  'expired messages are claimed in a batch': 'messages whose lease expired are claimed first',
  'lost leases never end': 'a message that keeps killing its function ends in Failed',
  'expired claims stay taken': 'messages whose lease expired are claimed first',
  'processed ignores the token': 'a late Processed mark does not overwrite another worker’s outcome',
  'processed survives the rollback': 'a transaction that idles past its limit cannot commit',
  'failed ignores the token': 'a failure after a lost lease changes nothing',
  'failed is due at once': 'a failed message waits out its backoff',
  'retries never end': 'a message ends in Failed after exactly max_retries retries',
  'keys are ordered within a type only': 'a key stays in order across message types and retries',
  'a key is leased twice after a requeue': 'a requeued message waits for the running message of its key',
  'a blocked key goes on': '(rejected) blocks its key',
  'a skipped key waits': '(rejected) frees its key',
  'pause ignored': 'a paused type is not claimed until it is resumed',
  'an unavailable type is claimed': 'an unavailable type is not claimed',
  'every worker gets a probe': 'one worker gets one probe message',
  'a throttled type is claimed': 'a throttled type is not claimed',
  'a short hold cuts a long one': 'a throttled type is not claimed',
  'starts are overwritten': 'only one can replace it',
  'onFailed is skipped': 'with onFailed',
  'a changed onFailedKey is ignored': 'a changed onFailedKey applies to messages that are already Failed',
  'receipts are not kept': 'a message is received once per consumer',
  'receipts do not wait': 'waits for the first one’s commit',
  'a lost connection passes for an outage': 'one lost connection does not count as an outage',
};

describe('the inbox suite notices a store in which', () => {
  for (const fault of inboxFaults) {
    it.concurrent(`${fault} (${noticedBy[fault]})`, async () => {
      const [c, ...others] = inboxStoreContract(async () => inboxHarness(new InboxTables([fault]))).filter(
        ({ name }) => name.includes(noticedBy[fault]),
      );
      expect(c).toBeDefined();
      expect(others).toEqual([]);
      await expect(c?.run()).rejects.toThrow();
    });
  }
});
