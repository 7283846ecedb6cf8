import { sum } from '../../infra/checks/finding.ts';
import { type Route, type Usage, usageOf } from './counts.ts';
import { type CostPart, LAMBDA_LOG_BYTES } from './idle.ts';
import { prices } from './prices.ts';

export interface Traffic {
  readonly route: Route;
  /** Messages a second: one of `RATES`. */
  readonly rate: number;
  readonly tracing: boolean;
}

const MILLION = 1e6;
/** An allowance for computing, because the counts hold only the time that a function waits. */
const COMPUTING_MS = 25;
/** Lambda traces a function's first invocation of each second, and this share of the others. */
const SAMPLED = 0.05;

/** The cost of carrying a million messages under 64 KB through SQS, from their commit to their handler. */
export function messagesCost({ route, rate, tracing }: Traffic): CostPart[] {
  const usage = usageOf(route, rate);
  const { invocations, firstInSecond, queueCalls } = usage;
  const logBytes = usage.logBytes + invocations * LAMBDA_LOG_BYTES;
  const gbMs = gbMsOf(usage);
  const traces = firstInSecond + SAMPLED * (invocations - firstInSecond);
  return [
    part('SQS', `${queueCalls.toFixed(1)} calls`, queueCalls * prices.sqsRequest.dollars),
    part(
      'Lambda, requests',
      `${invocations.toFixed(2)} invocations`,
      invocations * prices.lambdaRequest.dollars,
    ),
    part('Lambda, time', `${Math.round(gbMs)} GB-ms`, (gbMs / 1000) * prices.lambdaGbSecond.dollars),
    part('Logs', `${(logBytes / 1000).toFixed(1)} KB`, (logBytes / 1e9) * prices.logsGb.dollars),
    ...(tracing ? [part('Traces', `${traces.toFixed(2)} traces`, traces * prices.traceMonth.dollars)] : []),
  ];
}

/** The dollars that a bus or a topic adds to a million messages. It delivers each one to the queue separately. */
export function brokerSurcharge(broker: 'EventBridge' | 'SNS', rate: number): number {
  const { publishes } = usageOf('inboxHandler', rate);
  const publishing =
    broker === 'SNS' ? publishes * prices.snsRequest.dollars : prices.eventBridgeEvent.dollars;
  return MILLION * (publishing + (1 - publishes) * prices.sqsRequest.dollars);
}

/** The construct gives 512 MB to each function on a message's way. */
const FUNCTION_GB = 0.5;

function gbMsOf({ waitingMs, invocations }: Usage): number {
  return (sum(Object.values(waitingMs)) + invocations * COMPUTING_MS) * FUNCTION_GB;
}

function part(name: string, each: string, dollarsEach: number): CostPart {
  return { name, how: `${each} per message`, dollars: MILLION * dollarsEach };
}
