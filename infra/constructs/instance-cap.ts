import { Stack, Tokenization } from 'aws-cdk-lib';
import type * as lambda from 'aws-cdk-lib/aws-lambda';
import type * as sqs from 'aws-cdk-lib/aws-sqs';
import { MAX_ENVIRONMENT_BYTES } from '../checks/capacity.ts';
import { sum } from '../checks/finding.ts';
import { environmentBytes } from '../facts/functions.ts';
import { Templates } from '../facts/template.ts';
import { variablesOf } from './environment.ts';
import type { WakeQueue } from './wake-queue.ts';

const NAME = 'RELAYBOX_MAX_CONCURRENCY';

/**
 * Tells a handler that its trigger has a cap, so that a backlog may wake more instances. The variable is left out if the
 * application has removed the cap, or if Lambda has no room for it. A value of the application's own stays.
 */
export function declareInstanceCap(fn: lambda.Function, wakeQueue: WakeQueue): void {
  // To the CDK, 0 means no cap.
  if (!wakeQueue.maxConcurrency || variablesOf(fn)[NAME] !== undefined) return;
  fn.addEnvironment(NAME, Tokenization.stringifyNumber(wakeQueue.maxConcurrency));
  // The rest is known only at synth. A stack is validated before its constructs, so the `limits` check sees the result.
  Stack.of(wakeQueue).node.addValidation({
    validate() {
      const templates = new Templates(fn);
      const resource = fn.node.defaultChild as lambda.CfnFunction;
      if (!hasCap(templates, wakeQueue.queue) || !variablesFit(templates, fn))
        resource.addPropertyDeletionOverride(`Environment.Variables.${NAME}`);
      return [];
    },
  });
}

function hasCap(templates: Templates, queue: sqs.IQueue): boolean {
  const triggers = templates.referring('Lambda::EventSourceMapping', 'EventSourceArn', queue, queue.queueArn);
  const caps = triggers.map((trigger) => trigger.read('ScalingConfig', 'MaximumConcurrency'));
  return caps.length > 0 && !caps.includes(undefined);
}

function variablesFit(templates: Templates, fn: lambda.Function): boolean {
  const variables = templates.of(fn)?.read('Environment', 'Variables');
  return sum(Object.values(environmentBytes(variables))) < MAX_ENVIRONMENT_BYTES;
}
