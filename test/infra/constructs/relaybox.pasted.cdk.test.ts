import { rootCertificates } from 'node:tls';
import { App, Duration, Fn, Stack, aws_secretsmanager as secretsmanager } from 'aws-cdk-lib';
import { Template } from 'aws-cdk-lib/assertions';
import { expect, test } from 'vitest';
import { readSettings } from '../../../infra/context.ts';
import { Database, Relaybox } from '../../../infra/index.ts';
import { theApp } from '../../support/infra/the-app.ts';

const [ca] = rootCertificates;

function databaseWith(options: object, stack = new Stack(new App(), 'App')): Database {
  const secret = secretsmanager.Secret.fromSecretNameV2(stack, 'Url', 'shop/url');
  const usual = { hostname: 'db.example.test', databaseName: 'app', maxConnections: 400 };
  return Database.fromSecret(secret, { ...usual, ...options });
}

function stackWith(props: object, options: object = {}): Stack {
  const stack = new Stack(new App(), 'App');
  new Relaybox(stack, 'Relaybox', { source: 'shop', database: databaseWith(options, stack), ...props });
  return stack;
}

test.each([
  ['hostname', 'postgres://app:hunter2@db.example.test/app'],
  ['hostname', `app:hunter2@${Fn.importValue('host')}`],
  ['hostname', 'db.example.test:6543'],
  ['hostname', '"db.example.test"'],
  ['migrationHostname', 'Server=db.example.test;Password=hunter2'],
  ['databaseName', 'postgres://app:hunter2@db.example.test/app'],
])('%s: %s is refused, and not quoted', (name, value) => {
  expect(() => databaseWith({ [name]: value })).toThrow(`\`${name}\` must be only`);
  expect(() => databaseWith({ [name]: value })).not.toThrow(/hunter2/);
});

test.each([
  'db.example.test\n',
  '::1',
  Fn.importValue('host'),
  '{{resolve:ssm:/db/host}}',
  'dummy-value-for-/db/host',
])('the host %j is accepted', (hostname) =>
  expect(databaseWith({ hostname }).settings()).toMatchObject({ host: hostname }),
);

test('a private key beside the certificate stays out of the template', () => {
  const both = `-----BEGIN PRIVATE KEY-----\nhunter2\n-----END PRIVATE KEY-----\n${ca}`;
  expect(databaseWith({ ca: both }).settings()).toMatchObject({ ca });
});

test('settings that would have no effect are refused', () => {
  expect(() => databaseWith({ ca, tls: false })).toThrow('`ca` has no effect');
  expect(() => stackWith({ tracing: 'false' })).toThrow("`tracing` is the text 'false'");
});

test.each([
  [Duration.hours(6), 'cron(0 0/6 * * ? *)'],
  ['false', 'rate(1 minute)'],
  ['true', 'cron(0 0/1 * * ? *)'],
])('sleep: %s gives the schedule that it means', (sleep, schedule) => {
  expect(JSON.stringify(Template.fromStack(stackWith({ sleep })))).toContain(schedule);
});

test.each([
  [{ intervall: Duration.hours(6) }, /did you mean interval/],
  [{ interval: 6 }, /a Duration/],
])('sleep: %j is refused', (sleep, cause) => expect(() => stackWith({ sleep })).toThrow(cause));

test.each(['never', 'enabled', '6h', 6])(
  'sleep: %j is refused, and the error says what to write',
  (sleep) => {
    expect(() => stackWith({ sleep })).toThrow(
      `\`sleep\` cannot be ${JSON.stringify(sleep)}. Pass false to keep the database awake, true to run the sweeps hourly, or { interval: Duration.hours(6) }.`,
    );
  },
);

test('the app reads its settings as the AWS console shows them', () => {
  const context = {
    'relaybox:account': '1111-2222-3333',
    'relaybox:instanceType': 'db.t4g.small',
    'relaybox:vpcId': 'vpc-1\r',
    'relaybox:subnetIds': '"subnet-1", "subnet-2"',
  };
  expect(readSettings(new App({ context }).node)).toMatchObject({
    account: '111122223333',
    instanceType: 't4g.small',
    vpcId: 'vpc-1',
    subnetIds: ['subnet-1', 'subnet-2'],
  });
});

test("the ready-made app refuses an existing database's settings if it creates a new one", () => {
  expect(() => theApp({ 'relaybox:databaseHost': 'db.internal' })).toThrow('have no effect');
});
