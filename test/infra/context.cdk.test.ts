import { App } from 'aws-cdk-lib';
import { expect, test } from 'vitest';
import { readSettings } from '../../infra/context.ts';

const read = (name: string, value: unknown) =>
  readSettings(new App({ context: { [`relaybox:${name}`]: value } }).node);

test.each([['a, b'], [' a,b, '], ['["a"," b"]'], [['a ', 'b']]])('the list %j is trimmed', (list) => {
  expect(read('inboxes', [{ source: 'shop', messageTypes: list }]).inboxes[0]?.messageTypes).toEqual([
    'a',
    'b',
  ]);
  expect(read('loginTables', list).loginTables).toEqual(['a', 'b']);
});

test.each([
  ['loginTables', 'a; b'],
  ['subnetIds', 'subnet-1 subnet-2'],
])('%s=%s is refused, because only commas separate names', (name, list) => {
  expect(() => read(name, list)).toThrow(/separated by commas/);
});

test('broken JSON is not taken for names between commas', () => {
  expect(() => read('loginTables', '[a,b]')).toThrow(/valid JSON/);
});
