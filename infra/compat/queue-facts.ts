import * as sqs from 'aws-cdk-lib/aws-sqs';
import type { QueueFacts } from '../checks/facts.ts';
import { DAY } from '../checks/finding.ts';
import type { KnownQueueFacts } from '../facts/queues.ts';
import { literal } from '../facts/template.ts';

/** A queue's facts while the app is still being built. The checks' own reader would freeze the app's lazy values. */
export function declaredQueueFacts(queue: sqs.IQueue, known: KnownQueueFacts): QueueFacts {
  const own = resourceOf(queue);
  return {
    id: queue.node.path,
    fifo: known.fifo ?? queue.fifo,
    visibilitySeconds: known.visibilityTimeout?.toSeconds() ?? (own && literal(own.visibilityTimeout, 30)),
    retentionSeconds: known.retention?.toSeconds() ?? retentionOf(queue),
    deadLetterQueue: known.noDeadLetterQueue ? 'none' : deadLetterFacts(queue, known),
    encryption: known.encryption ?? (queue.encryptionMasterKey ? 'kms' : own && encryptionOf(own)),
    keyAllowsEvents: known.keyAllowsEvents,
    fedByEventBridge: known.fedByEventBridge,
  };
}

function deadLetterFacts(queue: sqs.IQueue, { deadLetterQueue: known }: KnownQueueFacts) {
  const dead = queue instanceof sqs.Queue ? queue.deadLetterQueue : undefined;
  const own = resourceOf(queue);
  if (!known && !dead) return own && own.redrivePolicy === undefined ? ('none' as const) : undefined;
  return {
    id: dead?.queue.node.path ?? `${queue.node.path}'s dead-letter queue`,
    fifo: known?.fifo ?? (dead?.queue ?? queue).fifo,
    retentionSeconds: known?.retention?.toSeconds() ?? (dead && retentionOf(dead.queue)),
    maxReceiveCount: known?.maxReceiveCount ?? literal(dead?.maxReceiveCount, undefined),
  };
}

function resourceOf({ node }: sqs.IQueue): sqs.CfnQueue | undefined {
  return node.defaultChild instanceof sqs.CfnQueue ? node.defaultChild : undefined;
}

function retentionOf(queue: sqs.IQueue): number | undefined {
  const own = resourceOf(queue);
  return own && literal(own.messageRetentionPeriod, 4 * DAY);
}

function encryptionOf({ kmsMasterKeyId: key, sqsManagedSseEnabled }: sqs.CfnQueue): QueueFacts['encryption'] {
  if (key !== undefined) return key === 'alias/aws/sqs' ? 'kms-managed' : 'kms';
  return sqsManagedSseEnabled === false ? 'none' : 'sqs';
}
