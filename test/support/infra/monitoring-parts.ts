import { App, Duration, Stack } from 'aws-cdk-lib';
import { Match, Template } from 'aws-cdk-lib/assertions';

import { Code, Function as LambdaFunction, Runtime } from 'aws-cdk-lib/aws-lambda';
import { Topic } from 'aws-cdk-lib/aws-sns';
import { Queue } from 'aws-cdk-lib/aws-sqs';
import { Monitoring } from '../../../infra/monitoring/monitoring.ts';
import type { MonitoringProps } from '../../../infra/monitoring/parts.ts';

export interface TemplateMetric {
  readonly MetricName?: string;
  readonly Namespace?: string;
  readonly Dimensions?: readonly { readonly Name: string; readonly Value: unknown }[];
}

export interface TemplateStat {
  readonly Metric: TemplateMetric;
  readonly Period: number;
  readonly Stat: string;
}

export interface TemplateAlarm extends TemplateMetric {
  readonly AlarmDescription: unknown;
  readonly TreatMissingData?: string;
  readonly Metrics?: readonly {
    readonly Id: string;
    readonly Expression?: string;
    readonly Period?: number;
    readonly MetricStat?: TemplateStat;
  }[];
  readonly Statistic?: string;
  readonly Threshold: number;
  readonly Period?: number;
  readonly EvaluationPeriods: number;
  readonly DatapointsToAlarm?: number;
  readonly ComparisonOperator: string;
  readonly AlarmActions?: readonly unknown[];
  readonly OKActions?: readonly unknown[];
}

/** A stack with monitoring and resources to watch. */
export function monitored(change: (parts: MonitoringProps) => Partial<MonitoringProps> = () => ({})) {
  const stack = new Stack(new App(), 'Watched');
  const fn = (id: string, seconds = 60): LambdaFunction =>
    new LambdaFunction(stack, id, {
      runtime: Runtime.NODEJS_24_X,
      handler: 'index.handler',
      code: Code.fromInline('exports.handler = () => undefined;'),
      timeout: Duration.seconds(seconds),
    });
  const queue = (id: string): Queue => new Queue(stack, id, { visibilityTimeout: Duration.minutes(3) });
  const all: MonitoringProps = {
    service: 'orders-service',
    alarmTopic: new Topic(stack, 'Topic'),
    relay: { name: 'Relay', function: fn('Relay'), every: Duration.minutes(1) },
    maintain: { name: 'Maintain', function: fn('Maintain', 300), every: Duration.minutes(5) },
    level: 'full',
    database: { metricDimension: { DBClusterIdentifier: 'app' }, maxConnections: 100 },
  };
  const parts = { ...all, ...change(all) };
  const monitoring = new Monitoring(stack, 'Monitoring', parts);
  monitoring.addConsumer({
    name: 'Ingest',
    function: fn('Ingest'),
    queue: queue('Incoming'),
    deadLetterQueue: queue('Dead'),
    inboxFacts: {},
  });
  monitoring.addFunction({ name: 'Producer', function: fn('Producer', 30) });
  return { stack, monitoring, fn, queue };
}

/** A template's alarms by construct id, reduced to letters and digits. */
export function alarmsOf(stack: Stack): Record<string, TemplateAlarm> {
  const found = Template.fromStack(stack).findResources('AWS::CloudWatch::Alarm', Match.anyValue());
  return Object.fromEntries(
    Object.entries(found).map(([id, resource]) => [
      id.replace(/^Monitoring/, '').replace(/[0-9A-F]{8}$/, ''),
      (resource as { Properties: TemplateAlarm }).Properties,
    ]),
  );
}

/** A description as text. References become `{Ref}`. */
export function textOf(value: unknown): string {
  if (typeof value === 'string') return value;
  const [separator, pieces] = (value as { 'Fn::Join': [string, unknown[]] })['Fn::Join'];
  return pieces.map((piece) => (typeof piece === 'string' ? piece : '{Ref}')).join(separator);
}

export interface Widget {
  readonly type: string;
  readonly x: number;
  readonly y: number;
  readonly width: number;
  readonly height: number;
  readonly properties: {
    readonly title?: string;
    readonly markdown?: string;
    readonly metrics?: unknown[];
    readonly alarms?: unknown[];
  };
}

/** The dashboard's body as text. References become their ids. */
export function bodyOf(stack: Stack): string {
  const [dashboard] = Object.values(Template.fromStack(stack).findResources('AWS::CloudWatch::Dashboard'));
  const body = (dashboard as { Properties: { DashboardBody: { 'Fn::Join': [string, unknown[]] } } })
    .Properties;
  const [, pieces] = body.DashboardBody['Fn::Join'];
  return pieces.map((piece) => (typeof piece === 'string' ? piece : idOf(piece))).join('');
}

export function widgetsOf(stack: Stack): Widget[] {
  return (JSON.parse(bodyOf(stack)) as { widgets: Widget[] }).widgets;
}

function idOf(reference: unknown): string {
  const { Ref, 'Fn::GetAtt': [id] = [] } = reference as { Ref?: string; 'Fn::GetAtt'?: string[] };
  return String(Ref ?? id);
}
