/**
 * Tells whether a topic or a bus could feed a queue. Their subscriptions and rules may be in another app, but none of them
 * can send unless the queue's policy admits it.
 */
import type * as sqs from 'aws-cdk-lib/aws-sqs';
import { covers, QUEUE_POLICIES } from './policies.ts';
import { at, flatten, list, type Resource, type Templates } from './template.ts';

/** Condition keys that only a role or a user has. `"*"` with one of them means an account or an organisation. */
const IDENTITY_KEY = /^aws:Principal(Account|Arn|OrgID|OrgPaths)$/i;
/** Operators that fail for a request without the key. */
const NEEDS_KEY = /^(ForAnyValue:)?(String|Arn)(Equals|EqualsIgnoreCase|Like)$/;

/** True if the app defines the queue, and none of its policies lets a service or everyone send. */
export function isFedDirectly(templates: Templates, construct: sqs.IQueue): boolean {
  const queue = templates.of(construct);
  if (queue === undefined) return false;
  const policies = Object.entries(QUEUE_POLICIES).flatMap(([type, property]) =>
    templates
      .all(type)
      .filter((policy) => branches(policy.read(property)).some((url) => isUrlOf(queue, policy, url))),
  );
  return !policies.some((policy) => admitsService(policy, queue));
}

/** A stack that imports the queue builds the URL from its ARN or its name. */
function isUrlOf(queue: Resource, policy: Resource, url: unknown): boolean {
  if (policy.mentions(url, queue)) return true;
  const name = queue.read('QueueName');
  return name !== undefined && flatten(url).endsWith(`/${flatten(name)}`);
}

/** A `Deny` does not count, because it rarely shuts out all that an `Allow` has let in. */
function admitsService(policy: Resource, queue: Resource): boolean {
  const statements = branches(policy.read('PolicyDocument')).flatMap((each) =>
    branches(at(each, 'Statement')),
  );
  return statements.some(
    (statement) =>
      allowsSending(statement) && namesService(statement) && !isForOtherQueues(statement, policy, queue),
  );
}

function allowsSending(statement: unknown): boolean {
  if (!branches(at(statement, 'Effect')).includes('Allow')) return false;
  const hasSend = (element: string): boolean =>
    branches(at(statement, element)).some((action) =>
      covers(flatten(action).toLowerCase(), 'sqs:sendmessage'),
    );
  return at(statement, 'NotAction') === undefined ? hasSend('Action') : !hasSend('NotAction');
}

function namesService(statement: unknown): boolean {
  const principals = branches(at(statement, 'Principal'));
  if (principals.some((principal) => at(principal, 'Service') !== undefined)) return true;
  const hasWildcard = principals.some((each) => each === '*' || branches(at(each, 'AWS')).includes('*'));
  const namesEveryone = hasWildcard || at(statement, 'NotPrincipal') !== undefined;
  return namesEveryone && !needsIdentity(statement);
}

function needsIdentity(statement: unknown): boolean {
  return Object.entries(at(statement, 'Condition') ?? {}).some(
    ([operator, keys]) => NEEDS_KEY.test(operator) && Object.keys(keys).some((key) => IDENTITY_KEY.test(key)),
  );
}

/** One policy can serve several queues. */
function isForOtherQueues(statement: unknown, policy: Resource, queue: Resource): boolean {
  const named = branches(at(statement, 'Resource')).map((arn) => policy.find('SQS::Queue', arn));
  return named.length > 0 && named.every((each) => each !== undefined && each !== queue);
}

/** The items of a value or a list, with both outcomes of each `Fn::If`. */
function branches(value: unknown): unknown[] {
  return list(value).flatMap((item) => {
    const choice = at(item, 'Fn::If');
    return Array.isArray(choice) ? choice.slice(1).flatMap(branches) : [item];
  });
}
