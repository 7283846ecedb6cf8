import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type App, Stack } from 'aws-cdk-lib';
import { Template } from 'aws-cdk-lib/assertions';
import { at, flatten } from '../../../infra/facts/template.ts';

export interface StackTemplate {
  readonly Resources?: Record<string, { Type: string; Properties?: object; DependsOn?: string[] }>;
  readonly Outputs?: Record<string, object>;
}

/** A stack that is deployed by itself, with its own template and those of its nested stacks. */
interface Deployment {
  readonly stack: Stack;
  readonly templates: readonly StackTemplate[];
}

/** `Stack.isStack` also knows the stacks of an earlier release's CDK. */
function stacksOf(app: App): Stack[] {
  return app.node.findAll().filter(Stack.isStack);
}

/** Synthesises an app, and returns each template by its stack's path. It throws if a template has a cycle. */
export function templatesOf(app: App): Record<string, StackTemplate> {
  app.synth();
  const templates: Record<string, StackTemplate> = {};
  for (const { node, templateFile } of stacksOf(app)) {
    const template = JSON.parse(readFileSync(join(app.outdir, templateFile), 'utf8'));
    Template.fromJSON(template);
    templates[node.path] = template;
  }
  return templates;
}

/** An order in which an app's stacks can be deployed for the first time. It throws if there is none. */
export function deploymentOrder(app: App): string[] {
  const templates = templatesOf(app);
  const waiting = new Set<Deployment>();
  for (const stack of stacksOf(app).filter(({ nested }) => !nested)) {
    const own = Object.keys(templates).filter((path) => path.split('/')[0] === stack.node.path);
    waiting.add({ stack, templates: own.map((path) => templates[path]) });
  }
  const order: string[] = [];
  while (waiting.size > 0) {
    const left = [...waiting];
    const next = left.find((each) => !left.some((other) => other !== each && needs(each, other)));
    if (!next) throw new Error(`None can be deployed first: ${left.map(({ stack }) => stack.stackName)}`);
    waiting.delete(next);
    order.push(next.stack.stackName);
  }
  return order;
}

/** The CDK orders only some of these. Across accounts, it orders none. */
function needs(later: Deployment, first: Deployment): boolean {
  const uses = (key: string): unknown[] => valuesOf(later.templates, key);
  const defines = (key: string): unknown[] => valuesOf(first.templates, key);
  const exports = defines('Export').map((each) => at(each, 'Name'));
  // AWS refuses a policy whose principal does not exist, and a trigger on a queue that does not.
  const principals = uses('Principal').flatMap((each) => at(each, 'AWS') ?? []);
  const arns = [...principals, ...uses('EventSourceArn')].map((each) => flatten(each));
  const endings = [
    ...defines('RoleName').map((name) => `:${first.stack.account}:role/${name}`),
    ...defines('QueueName').map((name) => `:${first.stack.account}:${name}`),
  ];
  return (
    later.stack.dependencies.includes(first.stack) ||
    uses('Fn::ImportValue').some((name) => exports.includes(name)) ||
    uses('Fn::GetStackOutput').some((each) => at(each, 'StackName') === first.stack.stackName) ||
    arns.some((arn) => endings.some((ending) => arn.endsWith(ending)))
  );
}

/** The values of a key, at any depth. */
export function valuesOf(json: unknown, key: string): unknown[] {
  if (typeof json !== 'object' || json === null) return [];
  return Object.entries(json).flatMap(([name, value]) => (name === key ? [value] : valuesOf(value, key)));
}
