import {
  type MetricName as Current,
  type Telemetry as CurrentTelemetry,
  silent as currentSilent,
} from '../core/telemetry.ts';

/** @deprecated Use `BecameUnavailable` for `LaneOpened`, and `UnavailableLanes` for `OpenLanes`. */
type OldMetricName = 'LaneOpened' | 'OpenLanes';

/** Names of the metrics; the dimension is the lane (destination or message type), never an id or a key. */
export type MetricName = Current | OldMetricName;

/** Collects one invocation's metrics, and flushes them when it ends. */
export interface Telemetry extends CurrentTelemetry {
  count(metric: MetricName, value: number, lane?: string): void;
}

/** Telemetry that discards everything. */
export const silent: Telemetry = currentSilent;

/** The second name that a metric is written under, for alarms that were made for 0.1.0. */
export const oldMetricNames: { readonly [Name in Current]?: OldMetricName } = {
  BecameUnavailable: 'LaneOpened',
  UnavailableLanes: 'OpenLanes',
};
