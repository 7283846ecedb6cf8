import { readFileSync } from 'node:fs';
import { aws_events as events } from 'aws-cdk-lib';
import { Template } from 'aws-cdk-lib/assertions';
import { describe, expect, test } from 'vitest';
import type { Relaybox } from '../../infra/index.ts';
import { counts, RATES, ROUTES, type Route, type Usage, usageOf } from '../../scripts/cost/counts.ts';
import { type IdleAssumptions, idleCost, type Resources } from '../../scripts/cost/idle.ts';
import { brokerSurcharge, messagesCost } from '../../scripts/cost/messages.ts';
import { HOURS } from '../../scripts/cost/prices.ts';
import { costTable, money, totalOf } from '../../scripts/cost/table.ts';
import { PRICE_OF_A_DAY } from '../cloud/account.ts';
import { inline } from '../support/infra/inline.ts';
import { addHandlers, addSmallSystem } from '../support/infra/systems.ts';
import { theApp } from '../support/infra/the-app.ts';
import { expectTables } from '../support/tables.ts';

function appWith(context: Record<string, unknown> = {}, add?: (relaybox: Relaybox) => void): Resources {
  const stack = theApp(context);
  add?.(stack.relaybox);
  return Template.fromStack(stack).toJSON()['Resources'];
}

const inbox = { 'relaybox:inboxes': [{ source: 'payments', messageTypes: ['paid'] }] };
const empty = appWith();
const traced = appWith({ 'relaybox:tracing': true });
const small = appWith(inbox, addSmallSystem);
// Ten handlers need more connections than the smallest instance has. Keep it anyway, so the totals compare.
const ten = appWith(
  { ...inbox, 'relaybox:acceptedFindings': [{ check: 'connections', reason: 'cost only' }] },
  (relaybox) => addHandlers(relaybox, 10),
);

const alarmsIn = (resources: Resources) =>
  Object.values(resources).filter(({ Type }) => /^AWS::CloudWatch::\w*Alarm$/.test(Type)).length;

function idle(resources: Resources, over: Partial<IdleAssumptions> = {}) {
  return idleCost(resources, { destinations: 1, messageTypes: 0, ...over });
}

function addHandler(relaybox: Relaybox): void {
  relaybox.addHandler('OrderPlaced', { messageType: 'order.placed', code: inline });
}

function addConsumer(relaybox: Relaybox): void {
  relaybox.addConsumer('Emails', { code: inline });
}

function addRule({ node }: Relaybox): void {
  new events.Rule(node.scope, 'Feed', { eventBus: node.scope.bus, eventPattern: { source: ['shop'] } });
}

const full = appWith({ ...inbox, 'relaybox:monitoring': 'full' }, addSmallSystem);
const furtherHandler =
  (totalOf(idle(ten, { messageTypes: 10 })) -
    totalOf(idle(appWith(inbox, addHandler), { messageTypes: 1 }))) /
  9;

const rowsOf = (table: string) =>
  table
    .split('\n')
    .slice(2)
    .map((line) => line.slice(2, -2).split(' | '));

function systems() {
  const all = [
    ['empty app', empty, 0],
    ['small system', small, 2],
    ['ten handlers', ten, 10],
    ['small system, `full`', full, 2],
  ] as const;
  return all.map(([name, resources, messageTypes]) => {
    const parts = idle(resources, { messageTypes });
    const watching = parts.filter((part) =>
      ['Metrics', 'Alarms', 'Composite alarms', 'Dashboard'].includes(part.name),
    );
    return [
      name,
      Object.keys(resources).length,
      alarmsIn(resources),
      money(totalOf(watching)),
      money(totalOf(parts)),
    ];
  });
}

function changes() {
  const more = (resources: Resources, messageTypes = 0) =>
    signed(totalOf(idle(resources, { messageTypes })) - totalOf(idle(empty)));
  const setting = (name: string, value: unknown, effect: string) => [
    `\`${name}: ${value}\``,
    effect,
    more(appWith({ [`relaybox:${name}`]: value })),
  ];
  return [
    setting('egress', 'nat', 'a NAT gateway replaces the three endpoints'),
    setting('endpointZones', 2, 'endpoints are billed per Availability Zone'),
    setting('multiAz', false, 'no standby, so a zone outage takes the database down'),
    setting('sweepMinutes', 15, 'a lost wake delays a message by up to 15 minutes'),
    ['`tracing: true`', 'each sweep is traced', signed(totalOf(idle(traced)) - totalOf(idle(empty)))],
    setting('logins', 'iam', 'IAM logins need no secrets'),
    ['the first inbox', 'a login, queue polling, a sweep and three alarms', more(appWith(inbox))],
    ['the first consumer', 'a login, queue polling and two alarms', more(appWith({}, addConsumer))],
    ['the first handler', 'a login, queue polling and a sweep', more(appWith({}, addHandler), 1)],
    ['each further handler', 'the same without the login', signed(furtherHandler)],
    [
      'each rule or topic',
      'its alarm `Undelivered`. A topic pays the same again for `DroppedByFilter`',
      more(appWith({}, addRule)),
    ],
  ];
}

const nameOf = (route: Route) => (route === 'by hand' ? 'By hand' : `\`${route}\``);

function routes() {
  const at = (route: Route, tracing: boolean) => {
    const aMillion = (rate: number) => totalOf(messagesCost({ route, rate, tracing }));
    return [(aMillion(1) * HOURS * 3600) / 1e6, ...RATES.map(aMillion)].map(money);
  };
  return [false, true].flatMap((tracing) =>
    ROUTES.map((route) => [nameOf(route), tracing ? 'on' : 'off', ...at(route, tracing)]),
  );
}

function brokers() {
  return (['EventBridge', 'SNS'] as const).map((broker) => [
    broker,
    ...RATES.map((rate) => signed(brokerSurcharge(broker, rate))),
  ]);
}

function figuresOf(usage: Usage) {
  return [
    usage.invocations.toFixed(2),
    usage.queueCalls.toFixed(1),
    usage.roundTrips.toFixed(1),
    usage.p50Ms.toLocaleString('en-US'),
    usage.p99Ms.toLocaleString('en-US'),
  ];
}

test('the tables in docs/performance.md and docs/cost.md are those of the counts and the estimate', async () => {
  await expectTables('docs/performance.md', {
    '| Route | Invocations |': ROUTES.map((route) => [nameOf(route), ...figuresOf(usageOf(route, 1))]),
  });
  await expectTables('docs/cost.md', {
    '| System |': systems(),
    '| Change |': changes(),
    '| Route | Traces |': routes(),
  });
});

test("the tables in the benchmark's README are those of the counts and the estimate", async () => {
  await expectTables('test/bench/README.md', {
    '| Route | A second |': counts.usage
      .filter(({ rate }) => rate > 1)
      .map((usage) => [nameOf(usage.route), usage.rate, ...figuresOf(usage)]),
    '| part | calculation | $ a month': rowsOf(costTable(idle(empty))),
    '| Broker |': brokers(),
    '| part | calculation | $ a million': rowsOf(
      costTable(messagesCost({ route: 'inboxHandler', rate: 1, tracing: false })),
    ),
  });
});

test('the small system has at most 24 alarms, and a further handler costs at most $1.50', () => {
  expect(alarmsIn(small)).toBeLessThanOrEqual(24);
  expect(furtherHandler).toBeLessThanOrEqual(1.5);
});

test('the metrics and alarms of the default level cost at most $6.50 a month', () => {
  const watching = idle(empty).filter(({ name }) => name === 'Metrics' || name === 'Alarms');
  expect(Math.round(totalOf(watching) * 100)).toBeLessThanOrEqual(650);
});

test('a trial costs what infra/README.md says', () => {
  const dollars = totalOf(idle(appWith({ 'relaybox:trial': true }), { messageTypes: 1 })) / (730 / 24);
  expect(PRICE_OF_A_DAY).toBe(`$${dollars.toFixed(1)}0`);
  expect(readFileSync('infra/README.md', 'utf8')).toContain(PRICE_OF_A_DAY);
});

describe('the estimate', () => {
  test('sweeps cost traces only if their functions are traced', () => {
    const tracesOf = (resources: Resources) => idle(resources).find(({ name }) => name === 'Sweeps: traces');
    expect(tracesOf(traced)?.dollars).toBeCloseTo(0.438);
    expect(tracesOf(empty)).toBeUndefined();
  });

  test('an unknown price shows as a question mark', () => {
    const parts = idle(appWith({ 'relaybox:engine': 'sqlserver' }));
    expect(parts.find(({ name }) => name.startsWith('Database sqlserver-ex'))?.dollars).toBeUndefined();
    expect(costTable(parts)).toContain('| ? |');
  });

  test('a pausing cluster costs half a unit while sweeps keep it awake', () => {
    const cluster = {
      Type: 'AWS::RDS::DBCluster',
      Properties: { ServerlessV2ScalingConfiguration: { MinCapacity: 0, MaxCapacity: 4 } },
    };
    const sweptBy = (ScheduleExpression: string) =>
      idle({ cluster, sweep: { Type: 'AWS::Scheduler::Schedule', Properties: { ScheduleExpression } } }).find(
        ({ name }) => name.startsWith('Aurora'),
      )?.dollars;
    expect(sweptBy('rate(1 minute)')).toBeCloseTo(43.8);
    expect(sweptBy('cron(0 0/1 * * ? *)')).toBeCloseTo(4.745);
  });

  test('an alarm over metric math counts each metric', () => {
    const Metrics = [{ Expression: 'a - b' }, { MetricStat: {} }, { MetricStat: {} }];
    const parts = idle({ alarm: { Type: 'AWS::CloudWatch::Alarm', Properties: { Metrics } } });
    expect(parts.find(({ name }) => name === 'Alarms')?.dollars).toBeCloseTo(0.2);
  });
});

test('an alarm over all lanes counts each lane with that metric, and at least one', () => {
  const query = (metric: string) => ({
    Type: 'AWS::CloudWatch::Alarm',
    Properties: { Metrics: [{ Expression: `SELECT MAX(${metric}) FROM SCHEMA("Relaybox", service, lane)` }] },
  });
  const of = (metric: string, destinations: number, messageTypes: number) =>
    idle({ alarm: query(metric) }, { destinations, messageTypes }).find(({ name }) => name === 'Alarms')
      ?.dollars;
  expect(of('LostLeases', 2, 3)).toBeCloseTo(0.5);
  // An idle system never writes this metric.
  expect(of('DuplicatesThatDiffer', 2, 3)).toBeCloseTo(0.1);
});

function signed(dollars: number): string {
  return `${dollars < 0 ? '−' : '+'}${Math.abs(dollars).toFixed(2)}`;
}
