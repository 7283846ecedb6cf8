import type * as sqs from 'aws-cdk-lib/aws-sqs';
import { DAY } from '../checks/finding.ts';
import { inboxReceives, MIN_RECEIVES, QUEUE_DAYS } from '../checks/queues.ts';
import { queueFacts } from '../facts/queues.ts';
import { Templates } from '../facts/template.ts';

/**
 * Fits the receives of an inbox's new queue to the application's overrides. With a shorter retention, two days of receives
 * would let messages expire that five receives save as dead letters. Another count than ours stays, as does a raw override.
 */
export function fitReceivesToOverrides(queue: sqs.Queue, ourCount: number): void {
  const resource = queue.node.defaultChild as sqs.CfnQueue;
  // A stack is validated before its constructs, so the `receive-count` check sees the result.
  queue.stack.node.addValidation({
    validate() {
      if (resource.redrivePolicy?.maxReceiveCount !== ourCount) return [];
      const { visibilitySeconds, retentionSeconds = 0 } = queueFacts(new Templates(queue), queue);
      const canWait = visibilitySeconds !== undefined && retentionSeconds >= QUEUE_DAYS * DAY;
      const maxReceiveCount = canWait ? inboxReceives(visibilitySeconds) : MIN_RECEIVES;
      resource.redrivePolicy = { ...resource.redrivePolicy, maxReceiveCount };
      return [];
    },
  });
}
