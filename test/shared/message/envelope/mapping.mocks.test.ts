import { beforeEach, expect, test, vi } from 'vitest';
import { watchWarnings } from '../../../support/warnings.ts';

// Each test is a new process, which has not warned yet.
let mapped: (fields: object) => unknown;
beforeEach(async () => {
  vi.resetModules();
  const { mapRecord } = await import('../../../../shared/message/envelope/mapping.ts');
  mapped = (fields) =>
    mapRecord({ messageId: 'm', body: '{}' }, () => ({ id: '1', messageType: 't', payload: 1, ...fields }));
});

class NoFields {
  check(): void {}
}

class PrivateFields {
  #total = 1;
  total(): number {
    return this.#total;
  }
}

test.each([
  Number.NaN,
  -Infinity,
  Object(Number.NaN),
  new Date('no date'),
  undefined,
  () => 1,
  Symbol('s'),
  new Map(),
  new Set(),
  new Uint8Array([1, 2]),
  new NoFields(),
  Object.assign(new Error('no'), { code: 'E1' }),
])('a value that JSON changes is stored as JSON.stringify writes it, with one warning (%#)', (value) => {
  const warnings = watchWarnings();
  for (const lines of [[value], ['secret', value]]) {
    const payload = { lines };
    expect(mapped({ payload })).toMatchObject({ messages: [{ payload: JSON.stringify(payload) }] });
  }
  expect(warnings()).toEqual([expect.stringMatching(/^The value at payload\.lines\[\] is .* stored as/)]);
});

test('so is such a header', () => {
  const warnings = watchWarnings();
  expect(mapped({ headers: { rate: Number.NaN, tags: ['a', undefined] } })).toMatchObject({
    messages: [{ headers: { rate: 'null', tags: '["a",null]' } }],
  });
  expect(warnings()).toEqual([
    expect.stringContaining('headers.rate'),
    expect.stringContaining('headers.tags[]'),
  ]);
});

test.each([
  new Map([[1, 2]]),
  new Set([1]),
  Promise.resolve(1),
  new ArrayBuffer(1),
  new Error('no'),
  new PrivateFields(),
])('a value whose content JSON would drop makes the record unreadable (%#)', (value) => {
  expect(mapped({ payload: { value } })).toEqual({
    unreadable: { reason: expect.stringContaining('payload.value') },
  });
});

test('a near miss of an optional field is ignored, and a warning names the field', () => {
  const warnings = watchWarnings();
  expect(mapped({ correlation_id: 'secret', header: { v: 'secret' }, partitonKey: 'secret' })).toEqual(
    mapped({}),
  );
  expect(warnings()).toEqual([
    expect.stringMatching(/^"correlation_id" .* Did you mean correlationId\?$/),
    expect.stringMatching(/^"header" .* Did you mean headers\?$/),
    expect.stringMatching(/^"partitonKey" .* Did you mean partitionKey\?$/),
  ]);
});

test('a near miss of a required field does no harm beside that field', () => {
  watchWarnings();
  expect(mapped({ message_type: 'other' })).toMatchObject({ messages: [{ messageType: 't' }] });
});

test("a sender's keys are not quoted, do not flood, and do not hide a later typo", () => {
  const warnings = watchWarnings();
  for (let n = 1; n <= 300; n++) {
    for (const key of [`ann${n}@example.com`, `${'k'.repeat((n % 30) + 1)}_${n % 100}`])
      mapped({ [key]: 1, payload: { [key]: Number.NaN } });
  }
  mapped({ partitonKey: 'k' });
  expect(warnings()).toHaveLength(11);
  expect(warnings().join()).not.toContain('example.com');
  expect(warnings().at(-1)).toContain('partitionKey');
});
