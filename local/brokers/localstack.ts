import {
  CreateEventBusCommand,
  DeleteRuleCommand,
  EventBridgeClient,
  type Target as EventTarget,
  ListTargetsByRuleCommand,
  PutEventsCommand,
  PutRuleCommand,
  PutTargetsCommand,
  RemoveTargetsCommand,
  ResourceAlreadyExistsException,
  ResourceNotFoundException,
} from '@aws-sdk/client-eventbridge';
import { SNSClient } from '@aws-sdk/client-sns';
import {
  CreateQueueCommand,
  SendMessageCommand,
  SetQueueAttributesCommand,
  SQSClient,
} from '@aws-sdk/client-sqs';
import { errorText } from '../../shared/core/error-text.ts';
import { UsageError } from '../../shared/core/errors.ts';
import { parseObject } from '../../shared/message/envelope/json.ts';
import { withSocketLimits } from '../../shared/publish/sockets.ts';
import type { App, Target } from '../app.ts';
import type { Cleanup } from '../cleanup.ts';
import { localArn, localClient, messageFor, type Queues, queueAt } from '../stand-ins/sqs.ts';
import { type Brokers, deliver, hiddenQueue, type Wiring } from './brokers.ts';

const TIMEOUT_MS = 30_000;

type Rule = App['rules'][number];

/**
 * The SQS, SNS and EventBridge of a running LocalStack. `endpoint` has no path.
 *
 * The account is `000000000000`, and the region `us-east-1`. Functions call LocalStack for other services too, unless
 * they have an `AWS_ENDPOINT_URL_…` of their own. With `--secrets`, only the file answers for Secrets Manager and
 * Parameter Store.
 */
export async function connectLocalStack(cleanup: Cleanup, endpoint: string): Promise<Brokers> {
  await requireServices(endpoint, ['sqs', 'sns', 'events']);
  const requestHandler = { requestTimeout: TIMEOUT_MS, throwOnRequestTimeout: true };
  const settings = { ...localClient(endpoint), requestHandler };
  const [sqs, sns, events] = [
    withSocketLimits(new SQSClient(settings)),
    withSocketLimits(new SNSClient(settings)),
    withSocketLimits(new EventBridgeClient(settings)),
  ];
  for (const client of [sqs, sns, events]) cleanup.defer(async () => client.destroy());
  return {
    endpoints: { sqs: endpoint, eventBridge: endpoint },
    sqs: queuesAt(endpoint, sqs),
    sns,
    async route(wiring, { buses, rules }) {
      for (const Name of buses.filter((name) => name !== 'default'))
        await events.send(new CreateEventBusCommand({ Name })).catch(ignore(ResourceAlreadyExistsException));
      for (const rule of rules) await putRule(events, wiring, rule);
    },
    async forward(EventBusName, event) {
      const { source: Source, 'detail-type': DetailType, detail } = JSON.parse(event);
      const Entries = [{ EventBusName, Source, DetailType, Detail: JSON.stringify(detail) }];
      await events.send(new PutEventsCommand({ Entries }));
    },
  };
}

async function requireServices(endpoint: string, names: readonly string[]): Promise<void> {
  const health = await fetch(`${endpoint}/_localstack/health`, { signal: AbortSignal.timeout(TIMEOUT_MS) })
    .then((response) => response.text())
    .catch((error: Error) => {
      throw new UsageError(
        `Nothing answers at ${endpoint} (${errorText(error.cause ?? error)}). Start LocalStack, or give its address with --localstack <url>.`,
      );
    });
  const services = parseObject(health)?.['services'];
  if (!services)
    throw new UsageError(
      `The server at ${endpoint} is not LocalStack. Give LocalStack's address with --localstack <url>.`,
    );
  const missing = names.filter((name) => (Object(services)[name] ?? 'disabled') === 'disabled');
  if (missing.length > 0)
    throw new UsageError(
      `LocalStack at ${endpoint} does not offer ${missing.join(', ')}. Restart it with ${names.join(',')} in SERVICES.`,
    );
}

function queuesAt(endpoint: string, client: SQSClient): Queues {
  const queue = (name: string) => queueAt(endpoint, name);
  return {
    queue,
    async putQueue(name, { FifoQueue, ...Attributes }) {
      await client.send(
        new CreateQueueCommand({ QueueName: name, Attributes: FifoQueue ? { FifoQueue } : {} }),
      );
      if (Object.keys(Attributes).length > 0)
        await client.send(new SetQueueAttributesCommand({ QueueUrl: queue(name).url, Attributes }));
    },
    async send(name, body, groupId) {
      await client.send(new SendMessageCommand(messageFor(queue(name), body, groupId)));
    },
  };
}

async function putRule(events: EventBridgeClient, wiring: Wiring, rule: Rule): Promise<void> {
  const { name: Name, bus: EventBusName } = rule;
  // A run that was killed has left its rule, perhaps with other targets.
  await removeRule(events, rule).catch(ignore(ResourceNotFoundException));
  await events.send(new PutRuleCommand({ Name, EventBusName, EventPattern: JSON.stringify(rule.pattern) }));
  // LocalStack may have been stopped first.
  wiring.cleanup.defer(() => removeRule(events, rule).catch(() => undefined));
  for (const [index, target] of rule.targets.entries()) {
    const Id = `target-${index}`;
    const Targets = [{ ...(await eventTarget(wiring, `${Name}/${Id}`, target)), Id }];
    const { FailedEntries: [failure] = [] } = await events.send(
      new PutTargetsCommand({ Rule: Name, EventBusName, Targets }),
    );
    if (failure)
      throw new Error(`LocalStack refused ${target.name} as a target of ${Name}: ${failure.ErrorMessage}`);
  }
}

async function removeRule(events: EventBridgeClient, { name, bus: EventBusName }: Rule): Promise<void> {
  const { Targets = [] } = await events.send(new ListTargetsByRuleCommand({ Rule: name, EventBusName }));
  const Ids = Targets.flatMap(({ Id }) => Id ?? []);
  if (Ids.length > 0) await events.send(new RemoveTargetsCommand({ Rule: name, EventBusName, Ids }));
  await events.send(new DeleteRuleCommand({ Name: name, EventBusName }));
}

async function eventTarget(wiring: Wiring, owner: string, target: Target): Promise<Omit<EventTarget, 'Id'>> {
  const { kind, name, groupId, shaping } = target;
  switch (kind) {
    case 'queue':
      return {
        ...shaping,
        Arn: localArn('sqs', name),
        ...(groupId && { SqsParameters: { MessageGroupId: groupId } }),
      };
    case 'topic':
      return { ...shaping, Arn: localArn('sns', name) };
    case 'bus':
      return { Arn: localArn('events', `event-bus/${name}`) };
    case 'function': {
      const queue = await hiddenQueue(wiring, owner, (event) => deliver(wiring, target, event));
      return { Arn: queue.arn };
    }
  }
}

function ignore(expected: new (...args: never[]) => Error): (error: unknown) => void {
  return (error) => {
    if (!(error instanceof expected)) throw error;
  };
}
