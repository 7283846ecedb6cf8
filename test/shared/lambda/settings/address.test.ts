import { expect, it } from 'vitest';
import { addressOf } from '../../../../shared/lambda/settings/address.ts';

const sameDatabase = (one, other) => addressOf(one) === addressOf(other);
const app = { url: 'postgres://me:secret@localhost/app' };

it.each([
  ['postgresql://you:other@LOCALHOST:5432/app?sslmode=disable', true],
  [' postgres://me:secret@127.0.0.1/app\n', true],
  ['postgres://me:secret@localhost/app?hostaddr=127.0.0.1', true],
  ['postgres://me:secret@localhost/app?hostaddr=127.0.0.2', false],
  ['postgres://me:secret@localhost:5433/app', false],
  ['postgres://me:secret@localhost/other', false],
  ['postgres://me:secret@db.invalid/app', false],
])('tells whether %j is the same database', (url, same) => {
  expect(sameDatabase(app, { url })).toBe(same);
});

it('compares a host with a URL', () => {
  const host = { host: 'localhost', port: 5432, database: 'app', credentials: { secretArn: 'arn' } };
  expect(sameDatabase(app, { engine: 'postgres', ...host })).toBe(true);
});
