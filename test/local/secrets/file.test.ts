import { join } from 'node:path';
import { expect, test } from 'vitest';
import { readSecrets } from '../../../local/secrets/file.ts';
import { maskOf } from '../../../local/secrets/mask.ts';
import { projectFolder } from '../../support/project-folder.ts';

const read = (file: string | Buffer) => readSecrets(join(projectFolder({ file }), 'file'));
const text =
  '{\n"key": " clé 🎉",\n"login": {\n"user": "a b" },\n"id": 12345678901234567890,\n"no": false, "empty": ""}\n';

test.each([
  ['UTF-8', text],
  ['a BOM', `\uFEFF${text}`],
  ['CRLF', text.replaceAll('\n', '\r\n')],
  ['UTF-16LE', Buffer.from(`\uFEFF${text}`, 'utf16le')],
  ['UTF-16BE', Buffer.from(`\uFEFF${text}`, 'utf16le').swap16()],
])('a file with %s gives its strings as they are, and other values as JSON', (_, file) => {
  expect(Object.fromEntries(read(file))).toEqual({
    key: ' clé 🎉',
    login: '{"user":"a b"}',
    id: '12345678901234567890',
    no: 'false',
    empty: '',
  });
});

test.each([
  ['is not valid JSON', '{"key": hush}'],
  ['is not valid JSON in line 2', '{"key": "hush",\n}'],
  ['looks like a .env file', '# keys\nexport KEY=hush\n'],
  ['is not a JSON object', '["hush"]'],
  ['has null for "token"', '{"key": "hush", "token": null}'],
  ['is empty', '\n'],
  ['is not UTF-8', Buffer.from('{"key": "hushé"}', 'latin1')],
  ['is larger than 1 MiB', JSON.stringify({ key: 'hush'.repeat(2 ** 18) })],
])('the error for a file that %s quotes no value', (why, file) => {
  expect(() => read(file)).toThrow(why);
  expect(() => read(file)).not.toThrow('hush');
});

test('a missing file, a folder, and JSON in place of a path are refused', () => {
  const folder = projectFolder({});
  expect(() => readSecrets(join(folder, 'none.json'))).toThrow('none.json, does not exist');
  expect(() => readSecrets(folder)).toThrow('is a folder');
  expect(() => readSecrets('{"key":"hush"}')).toThrow(/^--secrets takes the path of a JSON file.$/);
});

const nested = (levels: number) => `${'{"a":'.repeat(levels)}"hush-hush"${'}'.repeat(levels)}`;

test('a value at the greatest depth is read and hidden', () => {
  expect(maskOf(read(nested(2000)))('hush-hush')).toBe('***');
});

test.each([
  ['2,001 levels', nested(2001)],
  ['170,000 levels', nested(170_000)],
  ['5,000 levels inside a string', JSON.stringify({ key: nested(5000) })],
])('a file with %s is refused, with the limit', (_, file) => {
  expect(() => read(file)).toThrow('is more than 2,000 objects deep');
});
