import {
  Alarm,
  AlarmStatusWidget,
  ConcreteWidget,
  GraphWidget,
  type IMetric,
  type IWidget,
  type Metric,
  TextWidget,
} from 'aws-cdk-lib/aws-cloudwatch';
import type { IConstruct } from 'constructs';
import type { MetricName } from '../../shared/core/telemetry.ts';
import { databaseConnections, functionMetric, queueAge, queueLength, RelayboxMetrics } from './metrics.ts';
import type { DeadLetterQueuePart, FunctionPart, MonitoringProps } from './parts.ts';

/** What the dashboard shows. The lists keep growing until the template is written. */
export interface Graphed {
  readonly functions: FunctionPart[];
  readonly queues: DeadLetterQueuePart[];
  readonly deadLetterQueues: DeadLetterQueuePart[];
}

/** CloudWatch's limit for one alarm widget. */
const MAX_ALARMS = 100;
const STOPPED = ['UnavailableLanes', 'PausedLanes', 'UnhandledTypes', 'UnknownDestinations'] as const;

/** From top to bottom: alarms, the flow of messages, backlog, failures, functions, the database. */
export function dashboardRows(scope: IConstruct, props: MonitoringProps, graphed: Graphed): IWidget[][] {
  const metrics = new RelayboxMetrics(props);
  const alarms = () => scope.node.children.filter((child) => child instanceof Alarm).slice(0, MAX_ALARMS);
  const markdown = `To find out what is wrong, run \`relaybox doctor --function ${props.maintain.function.functionName}\`.`;
  const functions = (name: string, statistic?: string) =>
    graph(name, () => labelled(graphed.functions, (part) => functionMetric(part, name, statistic)));
  const { metricDimension } = props.database;
  return [
    [new LazyWidget(24, 4, (size) => new AlarmStatusWidget({ ...size, title: 'Alarms', alarms: alarms() }))],
    [new TextWidget({ markdown, width: 24, height: 1 })],
    ...messageRows(metrics, graphed),
    [functions('Invocations'), functions('Errors'), functions('Throttles'), functions('Duration', 'p99')],
    [
      graph('Database connections', () => (metricDimension ? [databaseConnections(metricDimension)] : [])),
      graph('Oldest transaction (seconds)', () => [
        metrics.ofService('OldestTransactionAgeSeconds', 'Maximum'),
      ]),
      graph('Dead rows', () => [metrics.ofService('DeadRows', 'Maximum')]),
      graph('Table size (bytes)', () => [metrics.ofService('TableBytes', 'Maximum')]),
    ],
  ];
}

function messageRows(metrics: RelayboxMetrics, { queues, deadLetterQueues }: Graphed): IWidget[][] {
  const ours = (title: string, statistic: string, ...names: MetricName[]) =>
    graph(title, () => metrics.graphed(statistic, ...names));
  return [
    [
      ours('Outbox →', 'Sum', 'Added', 'Published'),
      graph('Queues →', () => labelled(queues, queueLength)),
      ours('Inbox →', 'Sum', 'Ingested', 'Handled'),
      ours('Handlers (p99 ms)', 'p99', 'HandlerMs'),
    ],
    [
      ours('Oldest due message (seconds)', 'Maximum', 'OldestDueAgeSeconds'),
      graph('Oldest queued message (seconds)', () => labelled(queues, queueAge)),
      ours('Backlog', 'Maximum', 'Backlog'),
      ours('Stopped lanes', 'Maximum', ...STOPPED),
    ],
    [
      ours('Failed', 'Maximum', 'FailedMessages', 'BlockedKeys'),
      graph('Dead letters', () => labelled(deadLetterQueues, queueLength)),
      ours('Retried', 'Sum', 'Retried'),
      ours('Lost leases', 'Sum', 'LostLeases'),
    ],
  ];
}

function labelled<Part extends { name: string }>(parts: Part[], metric: (part: Part) => Metric): IMetric[] {
  return parts.map((part) => metric(part).with({ label: part.name }));
}

function graph(title: string, metrics: () => IMetric[]): IWidget {
  return new LazyWidget(6, 6, (size) => {
    const left = metrics();
    // CloudWatch refuses the whole dashboard if one graph has no metric.
    if (left.length === 0) return new TextWidget({ ...size, markdown: `**${title}**\n\nNothing to show.` });
    return new GraphWidget({ ...size, title, left, leftYAxis: { min: 0 } });
  });
}

type Render = (size: { width: number; height: number }) => IWidget;

/** A widget that is built when the template is written, after all handlers have been added. */
class LazyWidget extends ConcreteWidget {
  readonly #render: Render;

  constructor(width: number, height: number, render: Render) {
    super(width, height);
    this.#render = render;
  }

  override toJson(): ReturnType<ConcreteWidget['toJson']> {
    const widget = this.#render({ width: this.width, height: this.height });
    widget.position(this.x ?? 0, this.y ?? 0);
    return widget.toJson();
  }
}
