import type { IMetric } from 'aws-cdk-lib/aws-cloudwatch';
import type { IEventBus } from 'aws-cdk-lib/aws-events';
import type { IQueue } from 'aws-cdk-lib/aws-sqs';
import { Construct } from 'constructs';
import type {
  ConsumerPart,
  DeadLetterQueuePart,
  FunctionPart,
  MonitoringProps,
} from '../monitoring/parts.ts';

interface IngestPart extends ConsumerPart {
  readonly source: string;
}

interface HandlerPart extends FunctionPart {
  readonly messageType: string;
  readonly consumer?: string;
  readonly wakeQueue?: IQueue;
}

/** The props of 0.1.0, which listed what to watch. */
export interface FormerMonitoringProps extends Omit<MonitoringProps, 'database'> {
  /** @deprecated The alarms cover every destination. Set `level: 'full'` instead. */
  readonly destinations: readonly { name: string; queue?: IQueue; eventBus?: IEventBus }[];
  /** @deprecated The dashboard does not show wake queues. */
  readonly wakeQueue?: IQueue;
  /** @deprecated Call `addConsumer`. */
  readonly ingests?: readonly IngestPart[];
  /** @deprecated Call `addFunction`. */
  readonly handlers?: readonly HandlerPart[];
  /** @deprecated Call `addDeadLetterQueue`. */
  readonly deadLetterQueues?: readonly DeadLetterQueuePart[];
  readonly database?: { readonly connections?: IMetric; readonly maxConnections?: number };
}

/** The former props watched metrics per lane, which is the level `full`. */
export function monitoringProps(props: MonitoringProps | FormerMonitoringProps): MonitoringProps {
  return 'destinations' in props ? { level: 'full', database: {}, ...props } : props;
}

export abstract class MonitoringMembers extends Construct {
  abstract addFunction(part: FunctionPart): void;
  abstract addConsumer(part: ConsumerPart): void;
  abstract addDeadLetterQueue(part: DeadLetterQueuePart): void;

  /** @deprecated Use `addConsumer`. */
  addIngest(part: IngestPart): void {
    this.addConsumer(part);
  }

  /** @deprecated Use `addFunction`. The alarms on lanes cover every message type. */
  addHandler(part: HandlerPart): void {
    this.addFunction(part);
  }

  /** @internal */
  protected addListed(props: MonitoringProps | FormerMonitoringProps): void {
    if (!('destinations' in props)) return;
    for (const part of props.ingests ?? []) this.addIngest(part);
    for (const part of props.handlers ?? []) this.addHandler(part);
    for (const part of props.deadLetterQueues ?? []) this.addDeadLetterQueue(part);
  }
}
