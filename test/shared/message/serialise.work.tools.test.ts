/** A mapping may pass on what it has parsed, so a sender chooses the payload's shape. */
import { expect, test } from 'vitest';
import { serialisePayload } from '../../../shared/message/serialise.ts';
import { watchWarnings } from '../../support/warnings.ts';
import { callsOf } from '../../support/work.ts';

function workAt(levels: number): number {
  const payload = JSON.parse(`${'{"a":'.repeat(levels)}[${Array(1_000).fill('1e400')}]${'}'.repeat(levels)}`);
  const calls = callsOf(() => serialisePayload(payload, 'payload', { changes: 'warn' }));
  return Object.values(calls).reduce((sum, count) => sum + count);
}

test('values that JSON changes cost about the same at any depth, and their warning keeps the end of the path', () => {
  const warnings = watchWarnings();
  expect(workAt(1_500) / workAt(150)).toBeLessThan(2);
  expect(warnings()).toEqual([expect.stringContaining(`at …${'.a'.repeat(99)}[] is Infinity`)]);
});
