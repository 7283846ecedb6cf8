import { describe, expect, it } from 'vitest';
import { outboxStoreContract } from '../../../../shared/store-suite/index.ts';
import { type OutboxFault, outboxFaults } from '../../../../shared/store-suite/memory/faults.ts';
import { outboxHarness } from '../../../../shared/store-suite/memory/outbox-harness.ts';
import { OutboxTables } from '../../../../shared/store-suite/memory/outbox-tables.ts';

/** The case that must catch each fault. Others may fail too. */
const noticedBy: Record<OutboxFault, string> = {
  'add is not atomic': 'a message becomes due only when its transaction commits',
  'a duplicate counts as added': 'an existing id returns added: false and changes nothing',
  'settle ignores the token': 'a settle on an expired lease changes nothing',
  'release ignores the token': 'a release with a stale token leaves the new holder alone',
  'settle does not extend the lease': 'a settle extends the lease',
  'leases are shared': 'concurrent leases never share a bucket',
  'expired leases stay taken': 'an abandoned lease expires',
  'bucket limit ignored': 'a lease takes no more buckets than asked for',
  'lanes are mixed': 'a lease and its reads stay within one lane',
  'order by id': 'a read returns messages in the order they were added',
  'limit ignored': 'a read stops at its limit',
  'bytes ignored': 'a read is bounded by bytes',
  'a read begins where the last one ended': 'a message that commits late comes first in the next read',
  'a sample stays at the front': 'a sample can reach any message in a backlog',
  'a sample overtakes its key': 'a sample takes only the head of a key',
  'a new key policy leaves followers parked':
    'the lease holder can apply either key policy to existing Failed messages',
  'a read marks its rows': 'a read writes nothing to a message',
  'foreign claims ignored': 'a foreign claim is respected until it expires',
  'failed is due at once': 'a message is not read during its backoff',
  'retries never end': 'a message ends in Failed after exactly max_retries retries',
  'unavailable uses up a retry': 'an outage stops only its own lane',
  'a lost lease is not reported': 'a settle changes nothing in buckets that another worker has taken',
  'discard is undone by a settle': 'a settle does not undo a discard',
  'a key is not parked': 'followers of a waiting message are parked',
  'followers overtake their head': 'a message that waits for a retry holds up its own key only',
  'followers are released highest first': 'hundreds of parked followers are released in order',
  'a blocked key goes on': '(rejected) blocks its key',
  'a skipped key waits': '(rejected) frees its key',
  'pause ignored': 'a paused lane is not due until it is resumed',
  'an unavailable lane is read': 'only the probe’s holder can read an unavailable lane',
  'every worker gets the probe': 'only one worker gets the probe',
  'the probe is not fenced': 'an expired probe goes to another worker',
};

describe('the outbox suite notices a store in which', () => {
  for (const fault of outboxFaults) {
    it.concurrent(`${fault} (${noticedBy[fault]})`, async () => {
      const [c, ...others] = outboxStoreContract(async () => outboxHarness(new OutboxTables([fault]))).filter(
        ({ name }) => name.includes(noticedBy[fault]),
      );
      expect(c).toBeDefined();
      expect(others).toEqual([]);
      await expect(c?.run()).rejects.toThrow();
    });
  }
});
