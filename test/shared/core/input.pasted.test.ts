import { expect, test } from 'vitest';
import { resolveSettings } from '../../../shared/engines/postgres/driver/connection-settings.ts';
import { readSettings } from '../../../shared/lambda/settings/environment.ts';
import { tableNamesOf } from '../../../shared/outbox/producer-environment.ts';

const url = 'postgres://u:hunter2@127.0.0.1/d';
const typesOf = (list: string) =>
  readSettings({ RELAYBOX_DATABASE_URL: url, RELAYBOX_INBOX_MESSAGE_TYPES: list }).inboxMessageTypes;

test.each(['"a","b"', "'a', 'b'", '"a,b"', 'a","b', '“a”, “b”', 'a; b', 'a b', 'a\tb', '"a" "b"', '"a";"b"'])(
  'the list of types %s accepts both',
  (list) => expect(typesOf(list)).toEqual(expect.arrayContaining(['a', 'b'])),
);

test('spaces separate types in any case of letters, and JSON is exact', () => {
  expect(typesOf('Created Deleted')).toEqual(expect.arrayContaining(['Created', 'Deleted']));
  expect(typesOf('["Object Created"]')).toEqual(['Object Created']);
});

test('a type with spaces stays a type', () => {
  expect(typesOf('Object Created, "Object Deleted"')).toEqual(
    expect.arrayContaining(['Object Created', 'Object Deleted']),
  );
  expect(typesOf('"Object Created" "Object Deleted"')).toContain('Object Deleted');
  expect(typesOf('Object Created; Object Deleted')).toContain('Object Deleted');
  expect(typesOf('order placed')).toContain('order placed');
});

test.each([
  [`psql '${url}'`, /psql command/],
  [`DATABASE_URL="${url}"`, /variable's name/],
  [`jdbc:${url}`, /JDBC/],
  ['postgres://127.0.0.1:5432;user=u;password=hunter2', /name=value/],
  [`${url}?sslrootcert=root.crt`, /--ca/],
])('the URL %s is refused with its cause, and without its password', (pasted, cause) => {
  expect(() => resolveSettings({ url: pasted })).toThrow(cause);
  expect(() => resolveSettings({ url: pasted })).not.toThrow(/hunter2/);
});

test('a producer reads a schema with a line end as the functions do', () => {
  const environment = { RELAYBOX_DATABASE_URL: url, RELAYBOX_SCHEMA: 'relaybox\r' };
  expect(tableNamesOf({}, environment)).toEqual(readSettings(environment).tables);
});
