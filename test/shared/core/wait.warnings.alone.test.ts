import { describe, expect, test } from 'vitest';
import { NotYet, RetryAfter, Throttled } from '../../../shared/core/errors.ts';
import { watchWarnings } from '../../support/warnings.ts';

type Wait = number | string | null;

describe.each([
  ['NotYet', (wait: Wait) => new NotYet(wait, { maxTimes: 24 })],
  ['RetryAfter', (wait: Wait) => new RetryAfter(wait)],
  ['Throttled', (wait: Wait) => new Throttled(wait)],
])('%s', (name, ask) => {
  test('does not warn of an ordinary wait, or of a missing header', () => {
    const warnings = watchWarnings();
    for (const wait of [0, '120', 31 * 86_400, Date.now(), new Date().toUTCString(), '', null]) ask(wait);
    expect(warnings()).toEqual([]);
  });

  test('reads a number with s, m, h or d', () => {
    const warnings = watchWarnings();
    const waits = ['30s', '5m', '1h', '1.5 h', '3d'];
    expect(waits.map((wait) => ask(wait).seconds)).toEqual([30, 300, 3_600, 5_400, 259_200]);
    expect(warnings()).toEqual([]);
  });

  test('waits a minute for any other unit, and warns once', () => {
    const warnings = watchWarnings();
    expect(['500ms', '1h30m', '1M'].map((wait) => ask(wait).seconds)).toEqual([60, 60, 60]);
    expect(warnings()).toEqual([expect.stringMatching(`^${name} .* s, m, h or d`)]);
  });

  test('keeps a wait of more than a month, and warns once', () => {
    const warnings = watchWarnings();
    expect(ask(3_600_000).seconds).toBe(3_600_000);
    ask('1e20');
    expect(warnings()).toEqual([expect.stringMatching(`^${name} .* more than 31 days`)]);
  });
});
