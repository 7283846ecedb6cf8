import { Stack } from 'aws-cdk-lib';
import type { IConstruct } from 'constructs';
import type { QueueFacts } from '../checks/facts.ts';
import { type Answer, allOf, anyOf, at, definitionOf, flatten, list, type Resource } from './template.ts';

/** An access request to evaluate against a policy. */
export interface Request {
  /** A service principal, or the role of a function. */
  readonly principal: string | IConstruct;
  readonly actions: readonly string[];
  /** The rule or topic that a service is acting for. */
  readonly source?: IConstruct | undefined;
}

/** What sending to an encrypted queue, topic or bus requires of its key. */
export const USE_KEY = ['kms:GenerateDataKey', 'kms:Decrypt'];

export const EVENTS = 'events.amazonaws.com';

/** The types of a queue's policies, and the property that names the queue. */
export const QUEUE_POLICIES = { 'SQS::QueuePolicy': 'Queues', 'SQS::QueueInlinePolicy': 'Queue' };

/** Where each kind of resource keeps its policies: their type, and the property that names the resource. */
const ATTACHED: Readonly<Record<string, Record<string, string>>> = {
  'SQS::Queue': QUEUE_POLICIES,
  'SNS::Topic': { 'SNS::TopicPolicy': 'Topics', 'SNS::TopicInlinePolicy': 'TopicArn' },
  'Events::EventBus': { 'Events::EventBusPolicy': 'EventBusName' },
};

/** The resources that hold the policies of a queue, topic or bus. A key or endpoint holds its own. */
export function policiesOf(resource: Resource): Resource[] {
  const attached = ATTACHED[resource.type];
  return attached ? Object.entries(attached).flatMap((link) => resource.referrers(...link)) : [resource];
}

/**
 * Whether a resource's policy allows a request. This is not a full IAM evaluator: the answer is undefined for an imported
 * resource, and whenever it depends on something that is not understood here.
 */
export function allows(resource: Resource | undefined, request: Request): Answer {
  return resource && allowTogether(policiesOf(resource), request);
}

/**
 * The paths of a queue's or topic's policy resources, if the request depends on which of them AWS keeps. Each replaces the
 * whole policy. Those of a bus add one statement each.
 */
export function rivalPolicies(resource: Resource | undefined, request: Request): string[] {
  if (resource === undefined || resource.type === 'Events::EventBus') return [];
  const policies = policiesOf(resource);
  if (policies.length < 2 || policies.every((policy) => allowTogether([policy], request))) return [];
  return policies.map(({ path }) => path);
}

function allowTogether(policies: readonly Resource[], request: Request): Answer {
  const statements = policies.flatMap((holder) => {
    const document = holder.read('PolicyDocument') ?? holder.read('KeyPolicy') ?? holder.read();
    return list(at(document, 'Statement')).map((json) => ({ holder, json }));
  });
  const any = (effect: string, action: string) =>
    anyOf(
      statements
        .filter(({ json }) => (at(json, 'Effect') ?? effect) === effect)
        .map(({ holder, json }) => applies(holder, json, action, request)),
    );
  const denied = anyOf(request.actions.map((action) => any('Deny', action)));
  const allowed = request.actions.map((action) => any('Allow', action));
  return allOf([...allowed, denied === undefined ? undefined : !denied]);
}

export const allowsEvents = (key?: Resource) => allows(key, { principal: EVENTS, actions: USE_KEY });

function applies(holder: Resource, statement: unknown, action: string, request: Request): Answer {
  const [actions, principal] = [at(statement, 'Action'), at(statement, 'Principal')];
  // NotAction, NotPrincipal or Fn::If.
  if (actions === undefined || principal === undefined) return undefined;
  const conditions = Object.entries(at(statement, 'Condition') ?? {}).flatMap(([operator, keys]) =>
    Object.entries(keys).map(([key, values]) =>
      anyOf(list(values).map((value) => holds(holder, operator, key.toLowerCase(), value, request))),
    ),
  );
  const covered = list(actions).some((each) => covers(String(each).toLowerCase(), action.toLowerCase()));
  return allOf([covered, names(holder, principal, request), ...conditions]);
}

function names(holder: Resource, principal: unknown, { principal: caller }: Request): Answer {
  const accounts = list(at(principal, 'AWS'));
  if (principal === '*' || accounts.includes('*')) return true;
  if (typeof caller === 'string') return list(at(principal, 'Service')).includes(caller);
  return anyOf(
    accounts.map((arn) => {
      const role = holder.find('IAM::Role', arn);
      if (role) return role.cfn === definitionOf(caller);
      const account = /:iam::(.+):root$/.exec(flatten(arn))?.[1];
      return account === undefined ? undefined : isAccountOf(caller, account);
    }),
  );
}

function holds(holder: Resource, operator: string, key: string, value: unknown, request: Request): Answer {
  const { source, principal } = request;
  if (operator.includes('Not')) return undefined;
  if (key === 'aws:securetransport') return String(value) === 'true';
  if (/^aws:source(account|owner)$/.test(key)) return isAccountOf(source ?? holder.cfn, flatten(value));
  if (typeof principal !== 'string' || !/^(aws:sourcearn$|kms:encryptioncontext)/.test(key)) return undefined;
  const named = holder.find('Events::Rule', value) ?? holder.find('SNS::Topic', value);
  // A literal ARN cannot be compared with a generated name, so it is trusted.
  return named === undefined || source === undefined || named.cfn === definitionOf(source);
}

function isAccountOf(construct: IConstruct, account: string): boolean | undefined {
  const stack = Stack.of(construct);
  const own = flatten(stack.resolve(stack.account));
  if (account === own || account === '<AWS::AccountId>') return true;
  return /^\d+$/.test(own + account) ? false : undefined;
}

export function covers(pattern: string, action: string): boolean {
  return pattern.endsWith('*') ? action.startsWith(pattern.slice(0, -1)) : pattern === action;
}

/** The KMS key of a queue, topic or bus. `kind` is undefined if the resource is imported, `key` if the key is. */
export function keyOf(resource?: Resource): { kind?: QueueFacts['encryption']; key?: Resource | undefined } {
  if (resource === undefined) return {};
  const id = resource.read('KmsMasterKeyId') ?? resource.read('KmsKeyIdentifier');
  if (id === undefined) return { kind: 'none' };
  if (flatten(id).includes('alias/aws/')) return { kind: 'kms-managed' };
  return { kind: 'kms', key: resource.find('KMS::Key', id) };
}
