/** Makes up for what LocalStack lacks. An emulator that has these features does the work twice, which is harmless. */
import { CfnResource, type Duration, Lazy } from 'aws-cdk-lib';
import { CfnRule, type CfnRuleProps } from 'aws-cdk-lib/aws-events';
import * as lambda from 'aws-cdk-lib/aws-lambda';
import type { CfnSchedule, Schedule } from 'aws-cdk-lib/aws-scheduler';
import { CfnParameter } from 'aws-cdk-lib/aws-ssm';
import type { Construct } from 'constructs';

/** Whether the context has `relaybox:emulator=true`. */
export function onEmulator(scope: Construct): boolean {
  const setting = String(scope.node.tryGetContext('relaybox:emulator') ?? '').trim();
  if (!['true', 'false', ''].includes(setting)) {
    throw new Error(`relaybox:emulator must be true or false, but is "${setting}".`);
  }
  return setting === 'true';
}

/** The newest runtime that LocalStack accepts. */
export const EMULATOR_RUNTIME: lambda.Runtime = lambda.Runtime.NODEJS_24_X;

/** The CDK adds this to a stack that has a trigger. Its function takes the CDK's newest runtime. */
const TRIGGER_PROVIDER = 'AWSCDK.TriggerCustomResourceProviderCustomResourceProvider';

/** Repeats a schedule as an EventBridge rule, because LocalStack stores Scheduler's schedules and never fires them. */
export function sweepByRule(scope: Construct, schedule: Schedule, interval: Duration): void {
  const { scheduleExpression, target } = schedule.node.defaultChild as CfnSchedule;
  const { arn, input } = target as CfnSchedule.TargetProperty;
  // LocalStack never fires a rate such as 90 minutes.
  const when = { scheduleExpression: interval.toMinutes() < 60 ? scheduleExpression : 'rate(1 hour)' };
  invokeByRule(scope, when, { id: 'Sweep', arn, ...(input && { input }) });
}

/**
 * LocalStack's free edition skips the trigger, which is a custom resource. But it sends an event when a parameter
 * changes, so a parameter holds the function's version. The deployment does not wait for this migration.
 */
export function migrateByRule(
  scope: Construct,
  fn: lambda.Function,
  trigger: Construct,
  first: () => lambda.Function,
): void {
  const name = `relaybox-migration-${fn.stack.stackName}-${scope.node.addr}`;
  const eventPattern = { source: ['aws.ssm'], detail: { name: [name], operation: ['Create', 'Update'] } };
  const permission = invokeByRule(scope, { eventPattern }, { id: 'Migrate', arn: arnOf(first) });
  const value = fn.currentVersion.functionArn;
  const parameter = new CfnParameter(scope, 'Deployed', { name, type: 'String', value });
  // The trigger comes after everything that the migration needs.
  parameter.node.addDependency(permission, trigger);
  const provider = fn.stack.node.tryFindChild(TRIGGER_PROVIDER)?.node.tryFindChild('Handler');
  if (CfnResource.isCfnResource(provider)) provider.addPropertyOverride('Runtime', EMULATOR_RUNTIME.name);
}

/** Keeps the migrations in order without their triggers: once the rule has started the first, each success starts the next. */
export function invokeAfter(scope: Construct, fn: lambda.Function, next: () => lambda.Function): Construct {
  return new lambda.CfnEventInvokeConfig(scope, 'Next', {
    functionName: fn.functionName,
    qualifier: '$LATEST',
    maximumRetryAttempts: 0,
    destinationConfig: { onSuccess: { destination: arnOf(next) } },
  });
}

/** A later `addMigration` can change which function it is. */
function arnOf(fn: () => lambda.Function): string {
  return Lazy.uncachedString({ produce: () => fn().functionArn });
}

function invokeByRule(
  scope: Construct,
  when: CfnRuleProps,
  target: CfnRule.TargetProperty,
): lambda.CfnPermission {
  const rule = new CfnRule(scope, 'Rule', { ...when, targets: [target] });
  return new lambda.CfnPermission(scope, 'RulePermission', {
    action: 'lambda:InvokeFunction',
    functionName: target.arn,
    principal: 'events.amazonaws.com',
    sourceArn: rule.attrArn,
  });
}
