/** One service in several stacks. */
import * as cdk from 'aws-cdk-lib';
import { describe, expect, test } from 'vitest';
import * as constructs from '../../../infra/index.ts';
import { deploymentOrder, templatesOf, valuesOf } from '../../support/infra/deployment-order.ts';
import { LAYOUTS, type Layout, splitService } from '../../support/infra/split-service.ts';

const build = (layout: Layout): cdk.App => splitService(cdk, constructs, layout);

/** Relaybox's rules of one direction, each as the JSON of its properties. */
function rulesOf(app: cdk.App, direction: 'Ingress' | 'Egress'): string[] {
  return Object.values(templatesOf(app))
    .flatMap(({ Resources = {} }) => Object.values(Resources))
    .filter(({ Type }) => Type === `AWS::EC2::SecurityGroup${direction}`)
    .map(({ Properties }) => JSON.stringify(Properties))
    .filter((rule) => rule.includes('"Description":"Relaybox"'));
}

test.each<[string, Layout]>(Object.entries(LAYOUTS))('%s can be deployed for the first time', (_, layout) => {
  const app = build(layout);
  expect(deploymentOrder(app)).toHaveLength(app.node.children.filter(cdk.Stack.isStack).length);
  // The CDK writes a generated name in lower case, and then no longer finds the token in it.
  expect(JSON.stringify(templatesOf(app))).not.toMatch(/\$\{token\[/i);
  // The producer shares a given group, and otherwise has its own.
  expect(rulesOf(app, 'Ingress')).toHaveLength(layout.functionsGroup ? 1 : 2);
  if (layout.functionsGroup) expect(rulesOf(app, 'Egress')).toHaveLength(layout.closed ? 1 : 0);
});

test("Relaybox's stack is deployed before that of another account's queue", () => {
  expect(deploymentOrder(build(LAYOUTS["a partner's queue"]))).toEqual([
    'Network',
    'Data',
    'Shop',
    'Partner',
  ]);
});

test('no order is found if that stack also gives Relaybox an output', () => {
  const app = build(LAYOUTS["a partner's queue"]);
  const { queueUrl } = app.node.findChild('Partner').node.findChild('queue') as cdk.aws_sqs.Queue;
  new cdk.CfnOutput(app.node.findChild('Shop'), 'Url', { value: queueUrl });
  expect(() => deploymentOrder(app)).toThrow('None can be deployed first: Shop,Partner');
});

describe('a nested Relaybox', () => {
  const nested = LAYOUTS['three nested stacks'];

  test.each(['queue', 'topic'] as const)("is refused if another account's %s names its role", (target) => {
    expect(() => build({ ...nested, partner: [target] }).synth()).toThrow(
      /All\/Shop\/Relaybox\/Relay\/FunctionRole is in a nested stack.* by its ARN.*cross-regions-and-accounts/,
    );
  });

  test('is not refused if an override names its role', () => {
    const app = build({ ...nested, partner: ['topic'] });
    const role = app.node.findAll().find(({ node }) => node.path.endsWith('Relay/FunctionRole/Resource'));
    (role as cdk.CfnResource).addPropertyOverride('RoleName', 'shop-relay');
    expect(JSON.stringify(valuesOf(templatesOf(app)['Partner'], 'Principal'))).toContain('role/shop-relay');
  });

  test('can be deployed if it imports the queue, whose policy then names the deployed role', () => {
    const app = build({ ...nested, partner: ['imported queue'] });
    const queue = app.node.findChild('Partner').node.findChild('imported queue') as cdk.aws_sqs.Queue;
    const role = 'arn:aws:iam::111111111111:role/All-ShopNestedStack-RelayboxRelayFunctionRole-AbCdEf';
    queue.grantSendMessages(new cdk.aws_iam.ArnPrincipal(role));
    expect(deploymentOrder(app)).toEqual(['All', 'Partner']);
    expect(valuesOf(templatesOf(app)['Partner'], 'Principal')).toEqual([{ AWS: role }]);
  });
});
