import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import type { Arrival } from '../arrival.ts';
import type { Bench } from '../scenario.ts';

interface BrokerOptions {
  readonly answerMs: number;
  /** Called for each message to SQS. Its payload must be numbered. */
  readonly onArrival?: (arrival: Arrival) => void;
}

/** Starts a stand-in for SQS and EventBridge in its own thread, and returns its endpoint. It drops every message. */
export async function startBroker(bench: Bench, { answerMs, onArrival }: BrokerOptions): Promise<string> {
  const workerData = { answerMs, reports: onArrival !== undefined };
  const thread = new Worker(new URL('broker-thread.ts', import.meta.url), { workerData });
  bench.defer(() => thread.terminate());
  const [endpoint] = await once(thread, 'message');
  if (onArrival) thread.on('message', onArrival);
  return endpoint;
}
