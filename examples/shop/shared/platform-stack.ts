import {
  custom_resources as custom,
  aws_ec2 as ec2,
  aws_events as events,
  aws_rds as rds,
  Stack,
  aws_sns as sns,
} from 'aws-cdk-lib';
import type { Construct } from 'constructs';

/** What the services of one stage share: the network, the database server, the bus and the alarms' topic. */
export class PlatformStack extends Stack {
  readonly cluster: rds.DatabaseCluster;
  readonly bus = new events.EventBus(this, 'Events');
  readonly alarmTopic = new sns.Topic(this, 'Alarms');

  constructor(scope: Construct, id: string, databases: readonly string[]) {
    super(scope, id);
    this.cluster = new rds.DatabaseCluster(this, 'Server', {
      engine: rds.DatabaseClusterEngine.auroraPostgres({ version: rds.AuroraPostgresEngineVersion.VER_17_7 }),
      writer: rds.ClusterInstance.serverlessV2('Writer'),
      vpc: new ec2.Vpc(this, 'Vpc', { maxAzs: 2, natGateways: 1 }),
      storageEncrypted: true,
      enableDataApi: true,
    });
    for (const name of databases) this.#createDatabase(name);
  }

  /** RDS creates at most one database, and Relaybox's migration creates none. This one is never dropped. */
  #createDatabase(name: string): void {
    const { clusterArn, secret } = this.cluster;
    const creation = new custom.AwsCustomResource(this, `Database-${name}`, {
      onCreate: {
        service: 'rds-data',
        action: 'ExecuteStatement',
        parameters: {
          resourceArn: clusterArn,
          secretArn: secret?.secretArn,
          database: 'postgres',
          sql: `CREATE DATABASE ${name}`,
        },
        physicalResourceId: custom.PhysicalResourceId.of(name),
      },
      policy: custom.AwsCustomResourcePolicy.fromSdkCalls({ resources: [clusterArn] }),
      installLatestAwsSdk: false,
    });
    secret?.grantRead(creation);
    creation.node.addDependency(this.cluster);
  }
}
