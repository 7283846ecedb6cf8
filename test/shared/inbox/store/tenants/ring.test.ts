import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { Ring } from '../../../../../shared/inbox/store/tenants/ring.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const query = { consumer: '', messageType: 'work', count: 2, maxPerTenant: undefined, probing: false };
const namesOf = (lines) => lines?.rows.map(({ tenant }) => tenant).join('');

/** A ring of a, b, c and d, whose walks take these times. */
async function walked(durations, asked = query) {
  const ring = new Ring({
    async walkTenants({ count }) {
      vi.advanceTimersByTime(durations.shift());
      return [...'abcd'].slice(0, count).map((tenant) => ({ tenant, keyed: false, room: null }));
    },
  });
  while (durations.length > 0) await ring.walk(asked);
  return ring;
}

it('walks that are slow again and again serve for ten times their duration, and go on in turn', async () => {
  const ring = await walked([30, 30, 30, 30]);
  ring.moveTo('rows', 'b');
  vi.advanceTimersByTime(299);
  expect(namesOf(ring.reuse())).toBe('cdab');
  expect(ring.reuse().complete).toBe(false);
  vi.advanceTimersByTime(2);
  expect(ring.reuse()).toBeUndefined();
});

it('no walk serves for more than a second', async () => {
  const ring = await walked([900, 900, 900, 900]);
  vi.advanceTimersByTime(1_001);
  expect(ring.reuse()).toBeUndefined();
});

it.each([
  ['a quick walk came between', [30, 30, 1, 30], query],
  ['the last one was quick', [30, 30, 30, 1], query],
  ['the type has a cap', [30, 30, 30, 30], { ...query, maxPerTenant: 1 }],
])('a walk is not reused if %s', async (_, durations, asked) => {
  expect((await walked(durations, asked)).reuse()).toBeUndefined();
});
