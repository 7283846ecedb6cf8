import { beforeEach, expect, it, vi } from 'vitest';
import { warnOnce } from '../../../shared/core/warn.ts';
import { newId } from '../../../shared/index.ts';
import { testTools } from '../../../shared/testing/tools.ts';

vi.mock('../../../shared/core/warn.ts');
beforeEach(() => void vi.mocked(warnOnce).mockClear());
const warnings = () => vi.mocked(warnOnce).mock.calls.map(([text]) => text);

const message = { destination: 'd', messageType: 't' };

it('warns if a list of jobs has two payloads with one id', async () => {
  const { inbox } = testTools();
  const first = { messageType: 't', id: newId(), payload: 1 };
  for (const [payload, count] of [
    [1, 0],
    [2, 1],
  ] as const) {
    await inbox.add([first, { ...first, payload }].map((each) => ({ ...each, source: 's' })));
    expect(warnings()).toHaveLength(count);
  }
});

it('stores every character of a list that is too large to keep on the heap', async () => {
  const { outbox, added } = testTools();
  const payloads = Array.from({ length: 12 }, (_, n) => `${n}€😀\ud800${'x'.repeat(900_000)}`);
  await outbox.add(payloads.map((payload) => ({ ...message, payload })));
  expect(added().map(({ payload }, n) => payload === payloads[n])).toEqual(payloads.map(() => true));
});

it.each([
  ['delaySeconds', 3 * 86_400_000],
  ['delaySeconds', 3_600_000],
])('warns about a %s in the wrong unit, and stores the message (%#)', async (field, time) => {
  const { added } = await testTools().outbox.add({ ...message, payload: 1, [field]: time });
  expect(added).toBe(true);
  expect(warnings()).toEqual([expect.stringMatching(`^${field} `)]);
});

it('does not warn about a usual delay, or a time that has passed', async () => {
  const delays = [0, 1, 3, 30, 90, 100, 365, 3_650].map((days) => ({ delaySeconds: days * 86_400 }));
  const dates = [0, Date.now() - 86_400_000].map((ms) => ({ sendAt: new Date(ms) }));
  await testTools().outbox.add([...delays, ...dates].map((time) => ({ ...message, payload: 1, ...time })));
  expect(warnings()).toEqual([]);
});
