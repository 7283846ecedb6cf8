import { expect, test } from 'vitest';
import { unfilled, withSecrets } from '../../../local/secrets/references.ts';

const secrets = new Map(
  Object.entries({ pay: 'a$&b', login: '{"port":5432}', '/mail': 'url', empty: '', broken: 'hush\0' }),
);
const arn = 'arn:aws:secretsmanager:eu-west-1:111122223333:secret';

test.each([
  ['secretsmanager:pay', 'a$&b'],
  ['secretsmanager:pay:SecretString::AWSPREVIOUS:', 'a$&b'],
  [`secretsmanager:${arn}:pay-Ab12Cd:SecretString:::`, 'a$&b'],
  [`secretsmanager:${arn}:login:SecretString:port::`, '5432'],
  ['secretsmanager:empty', ''],
  ['ssm:/mail:3', 'url'],
  ['ssm-secure:/mail', 'url'],
  ['ssm:arn:aws:ssm:eu-west-1:111122223333:parameter/pay', 'a$&b'],
])('the reference %s is filled', (reference, value) => {
  const variables = { KEY: `<{{resolve:${reference}}}>` };
  expect(withSecrets(variables, secrets)).toEqual({ KEY: `<${value}>` });
  expect(unfilled(variables, secrets)).toEqual([]);
});

test('a reference without a value stays, and is named', () => {
  const variables = { A: '{{resolve:ssm:/no}}', B: '{{resolve:secretsmanager:login:SecretString:toString}}' };
  expect(withSecrets(variables, secrets)).toEqual(variables);
  expect(unfilled(variables, secrets)).toEqual(['A needs "/no"', 'B needs the field "toString" of "login"']);
});

test("the SDK's and Relaybox's variables are neither filled nor named", () => {
  const variables = { AWS_PROFILE: '{{resolve:ssm:/mail}}', RELAYBOX_SCHEMA: '{{resolve:ssm:/mail}}' };
  expect(withSecrets(variables, secrets)).toEqual(variables);
  expect(unfilled(variables, undefined)).toEqual([]);
});

test('a value that no variable can hold is not quoted', () => {
  expect(() => withSecrets({ KEY: '{{resolve:ssm:broken}}' }, secrets)).toThrow(/^(?!.*hush).*for KEY/);
});
