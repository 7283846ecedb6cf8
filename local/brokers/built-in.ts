import { SNSClient } from '@aws-sdk/client-sns';
import type { Cleanup } from '../cleanup.ts';
import { type AcceptedEvent, type Rule, startEventBridge } from '../stand-ins/eventbridge.ts';
import { type FaultGate, openGate } from '../stand-ins/faults.ts';
import { type LocalSqs, localClient, startSqs } from '../stand-ins/sqs.ts';
import { type Brokers, deliver } from './brokers.ts';

/** Brokers in this process. The demo can look into their queues and take them away. */
export interface BuiltInBrokers extends Brokers {
  readonly sqs: LocalSqs;
  /** The functions call the brokers through these. */
  readonly gates: { readonly sqs: FaultGate; readonly eventBridge: FaultGate };
}

export function isBuiltIn(brokers: Brokers): brokers is BuiltInBrokers {
  return 'gates' in brokers;
}

/** Starts SQS, SNS and EventBridge on loopback. */
export async function startBrokers(
  cleanup: Cleanup,
  onEvent: (event: AcceptedEvent) => void = () => undefined,
): Promise<BuiltInBrokers> {
  const sqs = await startSqs();
  cleanup.defer(() => sqs.stop());
  const routing: { buses: readonly string[]; rules: readonly Rule[] } = { buses: [], rules: [] };
  const bridge = await startEventBridge(Object.assign(routing, { onEvent }));
  cleanup.defer(() => bridge.stop());
  const gates = { sqs: await openGate(sqs.endpoint), eventBridge: await openGate(bridge.endpoint) };
  cleanup.defer(() => Promise.all([gates.sqs.stop(), gates.eventBridge.stop()]));
  const sns = new SNSClient(localClient(sqs.endpoint));
  cleanup.defer(async () => sns.destroy());
  return {
    endpoints: { sqs: gates.sqs.url, eventBridge: gates.eventBridge.url },
    sqs,
    sns,
    gates,
    forward: bridge.forward,
    async route(wiring, { buses, rules }) {
      routing.buses = buses;
      routing.rules = rules.map(({ targets, ...rule }) => ({
        ...rule,
        async deliver(event, hops) {
          for (const target of targets) {
            const delivery = deliver(wiring, target, event, hops);
            // EventBridge invokes functions asynchronously. The host reports their failures.
            if (target.kind === 'function') delivery.catch(() => undefined);
            else await delivery;
          }
        },
      }));
    },
  };
}
