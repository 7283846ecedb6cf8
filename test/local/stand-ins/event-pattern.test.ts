import { expect, test } from 'vitest';
import { targetOf, timingOf } from '../../../local/assembly/targets.ts';
import { matches } from '../../../local/stand-ins/event-pattern.ts';
import { awsCron } from '../../../local/triggers/schedule.ts';

test.each<[unknown, unknown, unknown]>([
  ['a', ['b', 'a'], 'A'],
  [1, 1, '1'],
  [null, null, undefined],
  [{ prefix: 'or' }, 'order', 'Order'],
  [{ suffix: { 'equals-ignore-case': '.PNG' } }, 'a.png', 'a.jpg'],
  [{ 'equals-ignore-case': 'Ada' }, 'ADA', 'Adam'],
  [{ wildcard: 'a.*\\*' }, 'a.bc*', 'axbc*'],
  [{ 'anything-but': ['a', 'b'] }, 'c', 'b'],
  [{ 'anything-but': 'a' }, 'c', undefined],
  [{ 'anything-but': { prefix: ['x', 'y'] } }, 'zoo', 'yak'],
  [{ numeric: ['>', 0, '<=', 5] }, 5, 0],
  [{ cidr: '10.0.0.0/24' }, '10.0.0.9', '10.0.1.9'],
  [{ exists: true }, null, { not: 'a leaf' }],
  [{ exists: false }, undefined, ''],
])('the pattern %j matches %j, but not %j', (expected, good, bad) => {
  const pattern = { detail: { field: [expected] } };
  expect([good, bad].map((field) => matches(pattern, { detail: { field } }))).toEqual([true, false]);
});

test('$or needs one alternative, beside all other fields', () => {
  const pattern = { a: [1], $or: [{ b: [1] }, { 'c.d': [1] }] };
  expect([{ a: 1, c: { d: 1 } }, { a: 1 }, { b: 1 }].map((event) => matches(pattern, event))).toEqual([
    true,
    false,
    false,
  ]);
});

test('an input transformer fills placeholders inside and outside of strings', () => {
  const InputTransformer = {
    InputPathsMap: { id: '$.detail.ids[0]' },
    InputTemplate: '{"id":<id>,"text":"Order <id>"}',
  };
  const target = targetOf({ Arn: 'arn:aws:sqs:us-east-1:000000000000:q', InputTransformer });
  expect(target?.input?.('{"detail":{"ids":["a"]}}')).toBe('{"id":"a","text":"Order a"}');
});

test('schedules follow the conventions of AWS', () => {
  expect(timingOf('rate(5 minutes)')).toEqual({ everyMs: 300_000 });
  expect(timingOf('at(2030-01-01T00:00:00)')).toBeUndefined();
  expect(awsCron('0/15 8 ? * 2 *', 'UTC').nextRun(new Date('2030-01-01'))).toEqual(
    new Date('2030-01-07T08:00Z'),
  );
});

test('an input path keeps the digits of a large integer', () => {
  const target = targetOf({ Arn: 'arn:aws:sqs:us-east-1:000000000000:q', InputPath: '$.detail' });
  expect(target?.input('{"detail":{"n":9007199254740993}}')).toBe('{"n":9007199254740993}');
});
