import { App, aws_ec2 as ec2, aws_rds as rds, Stack } from 'aws-cdk-lib';
import { Database, Relaybox, type RelayboxProps } from '../../../infra/index.ts';
import { addHandlers } from './systems.ts';
import { existingDatabase } from './the-app.ts';

/** Context of a database outside any VPC, behind its provider's pooler. */
export const hostedDatabase = {
  ...existingDatabase,
  'relaybox:vpc': false,
  'relaybox:databaseHost': 'ep-1-pooler.example.com',
  'relaybox:databaseProxy': true,
  'relaybox:migrationHost': 'ep-1.example.com',
};

/** An inbox and five handlers on a cluster that pauses. */
export function onPausingCluster(change: Partial<RelayboxProps> = {}) {
  const stack = new Stack(new App({ context: { 'aws:cdk:bundling-stacks': [] } }), 'Orders');
  const vpc = new ec2.Vpc(stack, 'Vpc', {
    maxAzs: 2,
    natGateways: 1,
    restrictDefaultSecurityGroup: false,
  }) as ec2.IVpc;
  const cluster = new rds.DatabaseCluster(stack, 'Cluster', {
    engine: rds.DatabaseClusterEngine.auroraPostgres({
      version: rds.AuroraPostgresEngineVersion.of('17.7', '17'),
    }),
    writer: rds.ClusterInstance.serverlessV2('Writer', { publiclyAccessible: false }),
    serverlessV2MinCapacity: 0,
    storageEncrypted: true,
    vpc,
  });
  const relaybox = new Relaybox(stack, 'Relaybox', {
    source: 'orders-service',
    database: Database.fromCluster(cluster, { databaseName: 'app' }),
    logins: false,
    inboxes: [{ source: 'payments', messageTypes: ['paid'] }],
    sleep: true,
    ...change,
  });
  addHandlers(relaybox, 5);
  return { stack, relaybox, cluster, vpc };
}
