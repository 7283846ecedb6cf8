import { App, aws_lambda as lambda, Stack, aws_secretsmanager as secrets } from 'aws-cdk-lib';
import { Template } from 'aws-cdk-lib/assertions';
import { expect, test } from 'vitest';
import { Database, Relaybox } from '../../infra/index.ts';
import { inline as code } from '../support/infra/inline.ts';
import { statementsByRole } from '../support/infra/secured-app.ts';
import { expectTables } from '../support/tables.ts';

const KINDS = {
  migrate: 'Migration',
  relay: 'Relay',
  ingest: 'Ingest',
  handler: 'Handler',
  consumer: 'Consumer',
  maintain: 'Maintain',
  producer: 'Producer',
};

function oneOfEach(): Template {
  const stack = new Stack(new App({ context: { 'aws:cdk:bundling-stacks': [] } }), 'Shop');
  const secret = secrets.Secret.fromSecretNameV2(stack, 'Login', 'login');
  const database = Database.fromSecret(secret, { hostname: 'db', databaseName: 'app' });
  const relaybox = new Relaybox(stack, 'Relaybox', {
    source: 'shop',
    database,
    inboxes: [{ source: 'payments', messageTypes: ['order.placed'] }],
  });
  relaybox.addHandler('Handler', { messageType: 'order.placed', code });
  relaybox.addConsumer('Consumer', { consumer: 'emails', source: 'payments', code });
  const runtime = lambda.Runtime.NODEJS_24_X;
  const producer = new lambda.Function(relaybox, 'Producer', { code, handler: 'index.handler', runtime });
  relaybox.grantProduce(producer);
  relaybox.monitoring?.addFunction({ name: 'Producer', function: producer });
  return Template.fromStack(stack);
}

const template = oneOfEach();
const resources = template.toJSON()['Resources'];
const all = (type: string) =>
  Object.entries(template.findResources(`AWS::${type}`)).map(([id, { Properties }]) => ({
    id,
    ...Properties,
  }));
const functions = Object.entries(KINDS).map(([kind, id]) => ({
  kind,
  ...all('Lambda::Function').find((fn) => fn.id.startsWith(`Relaybox${id}`)),
}));
const quoted = (text: string) => `\`${text}\``;

function sizes(): string[][] {
  return functions.slice(0, -1).map(({ kind, id, Timeout, MemorySize }) => {
    const source = all('Lambda::EventSourceMapping').find(({ FunctionName }) => FunctionName.Ref === id);
    const schedule = all('Scheduler::Schedule').find(({ Target }) => Target.Arn['Fn::GetAtt'][0] === id);
    const queue = source && resources[source.EventSourceArn['Fn::GetAtt'][0]].Properties;
    const trigger = source && [
      `batch ${source.BatchSize}`,
      `\`MaximumConcurrency\` ${source.ScalingConfig.MaximumConcurrency}`,
      ...(source.FunctionResponseTypes ?? []).map(quoted),
    ];
    const settings = queue && [
      `visibility ${queue.VisibilityTimeout} s`,
      `retention ${queue.MessageRetentionPeriod} s`,
      ...(queue.RedrivePolicy ? [`\`maxReceiveCount\` ${queue.RedrivePolicy.maxReceiveCount}`] : []),
    ];
    return [
      kind,
      `${Timeout} s`,
      `${MemorySize} MB`,
      schedule ? quoted(schedule.ScheduleExpression) : '',
      trigger?.join(', ') ?? '',
      settings?.join(', ') ?? '',
    ];
  });
}

/** One row for each set of functions, with the names that exactly those functions have. */
function byFunctions(namesOf: (fn: (typeof functions)[number]) => string[]): string[][] {
  const names = [...new Set(functions.flatMap(namesOf))];
  const having = (name: string) => {
    const kinds = functions.filter((fn) => namesOf(fn).includes(name)).map(({ kind }) => kind);
    return kinds.length === functions.length ? 'all' : kinds.join(', ');
  };
  return [...Map.groupBy(names, having)].map(([kinds, group]) => [kinds, group.map(quoted).join(', ')]);
}

/** These have the same value in every deployment with the defaults. */
const FIXED = /MONITORING|NAMESPACE|SECONDS|PARALLELISM|CONCURRENCY/;
/** Only the construct sets these. The first is a compact form of `RELAYBOX_INBOX_WAKE_QUEUE_URLS`. */
const CDK_ONLY = [
  'RELAYBOX_INBOX_WAKE_QUEUES',
  'RELAYBOX_AT_DEPLOY',
  'RELAYBOX_FORMER_SCHEMA',
  'RELAYBOX_LATE_SECONDS',
  'RELAYBOX_SERVICE_NAME',
];
const variables = () =>
  byFunctions(({ Environment }) =>
    Object.entries(Environment.Variables)
      .filter(([name]) => !CDK_ONLY.includes(name))
      .map(([name, value]) => (FIXED.test(name) ? `${name}=${value}` : name)),
  );

const actions = () =>
  byFunctions(({ Role }) =>
    (statementsByRole(template).get(Role['Fn::GetAtt'][0]) ?? []).flatMap(({ Action }) => Action),
  );

/** Puts a placeholder where an alarm names this stack's service, queues or functions. */
function withPlaceholders(_key: string, value) {
  if (value?.Name === 'service') return { ...value, Value: '<service>' };
  if (value?.Name === 'FunctionName') return { ...value, Value: '<function>' };
  if (value?.Name === 'QueueName') {
    const [queue] = value.Value['Fn::GetAtt'];
    return { ...value, Value: queue.includes('DeadLetter') ? '<dead-letter queue>' : '<queue>' };
  }
  return typeof value === 'string' ? value.replace(/service = '.*?'/, "service = '<service>'") : value;
}

/** One alarm of each kind. A description is left out, because it names parts of the construct. */
function alarms(): string {
  const entries = all('CloudWatch::Alarm').map(({ id, AlarmDescription: _, ...properties }) => {
    const [, name, member] = /Monitoring(\D+?)(Ingest|Consumer|Producer|[0-9A-F]{8}$)/.exec(id);
    return [name === 'QueueAge' ? `${name}Of${member}` : name, properties];
  });
  return `${JSON.stringify(Object.fromEntries(entries), withPlaceholders, 2)}\n`;
}

test('the tables in docs/build-by-hand.md are those of the template', async () => {
  await expectTables('docs/build-by-hand.md', {
    '| Function | Timeout |': sizes(),
    '| Functions | Variables |': variables(),
    '| Functions | Actions |': actions(),
  });
});

test('docs/alarms.json has the alarms of the template, without a name from its stack', async () => {
  expect(alarms()).not.toMatch(/Shop|"Ref"|Fn::/);
  await expect(alarms()).toMatchFileSnapshot('../../docs/alarms.json');
});
