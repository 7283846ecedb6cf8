/**
 * How long a problem must last before its alarm fires. CloudWatch's window slides by the minute, so two bad minutes in
 * a row come to lie in two periods, however long the periods are. Only a third bad period shows that a problem lasts.
 */
import { Duration } from 'aws-cdk-lib';
import type { BadPeriods } from './catalog.ts';
import { wholeMinutes } from './metrics.ts';
import { type FunctionPart, hasKnownSchedule, type MonitoringProps, timeoutOf } from './parts.ts';

export interface Window {
  readonly period: Duration;
  readonly when: BadPeriods;
}

const LASTING_MINUTES = 5;
/** Allowed for a metric's way from Lambda to CloudWatch. */
const REPORTING_SECONDS = 120;

/** For a function's errors and throttles. A failover spoils one or two minutes, and must not page. */
export function failuresWindow({ relay, maintain }: MonitoringProps): Window {
  const mayBeSlow = [relay, maintain].some((part) => !hasKnownSchedule(part) || part.every.toSeconds() > 300);
  // Fifteen minutes hold fewer than three runs of a slower schedule, so two bad periods must be enough.
  if (mayBeSlow) return { period: Duration.minutes(5), when: [2, 3] };
  return { period: Duration.minutes(1), when: [3, 15] };
}

/**
 * Lengthens a window until it can see a function's timeouts. Lambda reports an invocation when it ends, but stamps the
 * metric with its start. So a timeout arrives as old as the function's timeout.
 */
export function seeingTimeouts(part: FunctionPart, { period, when }: Window): BadPeriods {
  const timeout = timeoutOf(part);
  if (timeout === undefined || timeout.isUnresolved()) return when;
  const [bad, outOf] = when;
  const unreported = Math.ceil((timeout.toSeconds() + REPORTING_SECONDS) / period.toSeconds());
  return [bad, Math.max(outOf, unreported + bad)];
}

/** For a gauge that must be bad for five minutes. Each period holds one cycle of maintenance, and some may be missed. */
export function lastingWindow({ maintain }: MonitoringProps, gaugePeriod: Duration): Window {
  const period = wholeMinutes(maintain.every.toSeconds());
  // Two such cycles are already far enough apart.
  if (period.toMinutes() >= LASTING_MINUTES) return { period: gaugePeriod, when: [2, 2] };
  const cycles = Math.ceil(LASTING_MINUTES / period.toMinutes());
  return { period, when: [cycles, 2 * cycles] };
}
