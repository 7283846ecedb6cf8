import { expect, test, vi } from 'vitest';
import { silent } from '../../../../shared/core/telemetry.ts';
import { Tally } from '../../../../shared/inbox/worker/tally.ts';

test("a schedule's move counts as no run in the metrics, and its retries count for the type of its runs", () => {
  const count = vi.fn();
  const tally = new Tally({ ...silent, count });
  for (const outcome of ['claimed', 'handled', 'retried'] as const)
    tally.add(outcome, { messageType: 'relaybox.schedule:digest' });
  expect(count.mock.calls).toEqual([['Retried', 1, 'digest']]);
  expect(tally.counts).toMatchObject({ claimed: 1, handled: 1, retried: 1 });
});
