import { expect, test } from 'vitest';
import { otherDatabases } from '../../../local/terminal/other-databases.ts';

const found = (variable: string, value: string): string[] =>
  otherDatabases(
    [{ name: 'Poller', entry: '', timeoutMs: 1, env: { [variable]: value } }],
    ['postgres://me@127.0.0.1:5432/dev'],
  );

test.each([
  ['DATABASE_URL', 'postgres://app:p@ss/word@live.invalid/app'],
  ['DATABASE_URL', 'postgresql://me@127.0.0.1:5432/other'],
  ['DATABASE_URL', 'postgres://me@127.0.0.1:5432/dev?hostaddr=10.0.0.7'],
  ['SHOP', 'jdbc:sqlserver://live.invalid;databaseName=app'],
  ['SHOP', 'mongodb+srv://live.invalid/app'],
  ['SHOP', 'Server=tcp:live.invalid,1433;Initial Catalog=app;Password=secret'],
  ['SHOP', 'host=live.invalid dbname=app'],
  ['SHOP', '{"host":"live.invalid","database":"app"}'],
  ['SHOP', 'app.example.eu-west-1.rds.amazonaws.com'],
  ['PGHOST', 'live.invalid'],
  ['SHOP_DB_HOST', 'localhost'],
])('%s=%s is named, without its value', (variable, value) => {
  expect(found(variable, value)).toEqual([`Poller: ${variable}`]);
});

test.each([
  ['DATABASE_URL', 'postgresql://other:secret@localhost:5432/dev?schema=public'],
  ['RELAYBOX_DATABASE_URL', 'postgres://live.invalid/app'],
  ['DB_HOST', 'Cluster'],
  ['DB_HOST', ''],
  ['DB_HOST', '{{resolve:secretsmanager:db:SecretString:host::}}'],
  ['DATABASE_URL', 'postgres://app@{{resolve:ssm:/db/host}}:5432/app'],
  ['API_HOST', 'api.invalid'],
  ['API', 'https://api.invalid/database'],
])('%s=%s leads to no other database', (variable, value) => {
  expect(found(variable, value)).toEqual([]);
});
