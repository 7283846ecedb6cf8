/** `DatabaseCause` alone reports an outage of the database. Other alarms read its gauge, and keep quiet. */
import type { Duration } from 'aws-cdk-lib';
import { type IMetric, MathExpression, type Metric } from 'aws-cdk-lib/aws-cloudwatch';
import { outageLevels } from '../../shared/operations/causes/cause.ts';
import type { RelayboxMetrics } from './metrics.ts';

type Level = keyof typeof outageLevels;

/** Metric math over the id `outage`: true unless the database explains the trouble. */
export function noOutage(level: Level): string {
  return `FILL(outage, 0) < ${outageLevels[level]}`;
}

export function outageMetric(metrics: RelayboxMetrics, period: Duration): Record<'outage', Metric> {
  return { outage: metrics.ofService('DatabaseOutage', 'Maximum', period) };
}

/** A function's errors, without those of any minute in which maintain failed too. So a failover does not count. */
export function ownErrors(metrics: RelayboxMetrics, errors: Metric): IMetric {
  const { period } = errors;
  return new MathExpression({
    expression: `IF(${noOutage('thisCycle')}, errors, 0)`,
    usingMetrics: { errors, ...outageMetric(metrics, period) },
    period,
    label: 'Errors',
  });
}
