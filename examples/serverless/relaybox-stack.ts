import { Annotations, App, CfnOutput, Stack } from 'aws-cdk-lib';
import { Secret } from 'aws-cdk-lib/aws-secretsmanager';
import { Topic } from 'aws-cdk-lib/aws-sns';
import { Queue } from 'aws-cdk-lib/aws-sqs';
import { Database, Destination, Relaybox } from 'relaybox/cdk';

const stack = new Stack(new App(), 'orders-relaybox');
const login = Secret.fromSecretCompleteArn(stack, 'Login', stack.node.getContext('databaseSecretArn'));
// The service creates this queue. Until it exists, messages wait in the outbox.
const queue = Queue.fromQueueArn(stack, 'Orders', stack.formatArn({ service: 'sqs', resource: 'orders' }));

const relaybox = new Relaybox(stack, 'Relaybox', {
  source: 'orders',
  database: Database.fromSecret(login, stack.node.getContext('database')),
  tables: { schema: 'relaybox' }, // in a shared database, each service names its own
  logins: { tables: ['shop.orders', 'shop.invoices'] },
  destinations: { orders: Destination.queue(queue, { queueFacts: { encryption: 'sqs' } }) },
  monitoring: { ...stack.node.tryGetContext('monitoring') },
  alarmTopic: new Topic(stack, 'Alarms', { enforceSSL: true }),
});
// Until you subscribe to the topic, no alarm reaches you.
Annotations.of(stack).acknowledgeWarning('relaybox:no-alarm-subscriber', 'We subscribe in the AWS console');
const functions = {
  Api: relaybox.addExternalFunction('Api', { kind: 'producer', maxConcurrency: 10, connections: 1 }),
  Invoices: relaybox.addExternalFunction('Invoices', { kind: 'consumer', maxConcurrency: 2, connections: 4 }),
};

// Outputs, not exports: an export cannot change while another stack uses it.
for (const [name, { environment, policy }] of Object.entries(functions)) {
  new CfnOutput(stack, `${name}Environment`, { value: stack.toJsonString(environment) });
  new CfnOutput(stack, `${name}Policy`, { value: policy.managedPolicyArn });
}
new CfnOutput(stack, 'QueueName', { value: queue.queueName });
new CfnOutput(stack, 'MaintainFunction', { value: relaybox.maintain.function.functionName });
