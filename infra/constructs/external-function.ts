import { Stack } from 'aws-cdk-lib';
import * as iam from 'aws-cdk-lib/aws-iam';
import { Construct } from 'constructs';
import { defined, fields, oneOf, optional, readInput, whole } from '../../shared/core/input.ts';
import { common } from '../../shared/lambda/settings/options.ts';
import type { Grantee } from './wake-queue.ts';

/** A function that another tool deploys. Relaybox cannot see it, so you declare its share of the connections. */
export interface ExternalFunctionProps {
  /** `producer` adds messages. `consumer` is an `sqsConsumer`, which can add messages too, and sets its `consumer` and `source` in its code. */
  readonly kind: 'producer' | 'consumer';
  /** Its peak number of concurrent invocations. This does not limit the function, so set the limit in your tool. @default - not known */
  readonly maxConcurrency?: number;
  /**
   * Connections that one instance opens. `withTransaction` and `transactional` open one for each request that the
   * instance serves at once, up to `poolSize`. That is 1, except in a Web Function or on Managed Instances. For a
   * consumer, this sets its `parallelism`.
   * @default - not known for a producer, and the default of `parallelism` for a consumer
   */
  readonly connections?: number;
}

/** What to give a function that another tool deploys. */
export interface ExternalFunction {
  /** The variables to give it. They hold no secret values. Write them with `stack.toJsonString`, because `JSON.stringify` does not escape them. */
  readonly environment: Record<string, string>;
  /** The policy to attach to its role. It allows the login and the wakes, but not the function's own queue, logs or VPC. */
  readonly policy: iam.ManagedPolicy;
}

/** A wrong value would show only when the other tool's function runs. */
export function readExternalProps(id: string, props: ExternalFunctionProps): ExternalFunctionProps {
  const rules = fields({
    kind: oneOf('producer', 'consumer'),
    ...optional({
      maxConcurrency: whole(1, 1_000_000),
      connections: props?.kind === 'consumer' ? common.parallelism : whole(1, 10_000),
    }),
  });
  const { kind, ...load } = readInput(`props for the external function ${id}`, rules, props);
  return { kind, ...defined(load) };
}

/** Stands in for the function: its policy takes the grants, and the checks read its props. */
export class External extends Construct implements ExternalFunction {
  readonly props: ExternalFunctionProps;
  readonly environment: Record<string, string>;
  readonly policy: iam.ManagedPolicy;
  readonly grantee: Grantee;

  constructor(
    scope: Construct,
    id: string,
    props: ExternalFunctionProps,
    environment: Record<string, string>,
  ) {
    super(scope, id);
    this.props = props;
    this.environment = environment;
    // It has no description, because a new one would replace a policy that the other tool has attached.
    this.policy = new iam.ManagedPolicy(this, 'Policy');
    this.grantee = { grantPrincipal: new PolicyHolder(this.policy), role: this.policy };
  }
}

/**
 * Whichever role of this account has the policy. The policy itself is no principal, so a grant to it throws if a
 * resource's own policy must name it, as for a wake queue in another account.
 */
class PolicyHolder extends iam.AccountPrincipal {
  readonly #policy: iam.ManagedPolicy;

  constructor(policy: iam.ManagedPolicy) {
    super(Stack.of(policy).account);
    this.#policy = policy;
  }

  override addToPrincipalPolicy(statement: iam.PolicyStatement): iam.AddToPrincipalPolicyResult {
    this.#policy.addStatements(statement);
    return { statementAdded: true, policyDependable: this.#policy };
  }
}
