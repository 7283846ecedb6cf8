/** A company's layout: the VPC and the functions' group, the database and the service each have a stack. */
import { fileURLToPath } from 'node:url';
import {
  App,
  CfnOutput,
  Duration,
  aws_ec2 as ec2,
  aws_rds as rds,
  SecretValue,
  Stack,
  aws_secretsmanager as secretsmanager,
  aws_sqs as sqs,
} from 'aws-cdk-lib';
import { readSettings } from '../../../infra/context.ts';
import { Destination, Relaybox } from '../../../infra/index.ts';
import { addRulesByFunction, onLocalServer } from './stand-ins.ts';

const { SQS, SECRETS_MANAGER } = ec2.InterfaceVpcEndpointAwsService;
const entry = (name: string) => fileURLToPath(new URL(name, import.meta.url));
// Strong references are exports and imports.
const app = new App({ postCliContext: { '@aws-cdk/core:defaultCrossStackReferences': 'strong' } });
const settings = readSettings(app.node);

const network = new Stack(app, 'Network');
const vpcSubnets = { subnetType: ec2.SubnetType.PRIVATE_ISOLATED };
const vpc = new ec2.Vpc(network, 'Vpc', {
  subnetConfiguration: [{ name: 'Private', ...vpcSubnets }],
  restrictDefaultSecurityGroup: false,
});
for (const service of [SQS, SECRETS_MANAGER]) {
  // By default, the rule refers to the VPC's attribute CidrBlock, which MiniStack lacks.
  const endpoint = vpc.addInterfaceEndpoint(service.shortName, { service, open: false });
  endpoint.connections.allowDefaultPortFrom(ec2.Peer.ipv4(ec2.Vpc.DEFAULT_CIDR_RANGE));
}
// A closed group needs an outbound rule from Relaybox, as well as the database's inbound rule.
const group = new ec2.SecurityGroup(network, 'Functions', { vpc, allowAllOutbound: false });
group.addEgressRule(ec2.Peer.anyIpv4(), ec2.Port.HTTPS);

const data = new Stack(app, 'Data');
// The cluster takes the login and the port of the test's PostgreSQL.
const secret = new secretsmanager.Secret(data, 'Master', {
  secretStringValue: SecretValue.secretsManager(settings.databaseSecretArn),
});
const cluster = new rds.DatabaseCluster(data, 'Cluster', {
  engine: rds.DatabaseClusterEngine.auroraPostgres({ version: rds.AuroraPostgresEngineVersion.VER_17_5 }),
  writer: rds.ClusterInstance.serverlessV2('Writer'),
  credentials: rds.Credentials.fromSecret(secret),
  port: settings.databasePort ?? 5432,
  vpc,
  vpcSubnets,
});

const depot = new Stack(app, 'Depot');
const dead = new sqs.Queue(depot, 'DeadCrates', { retentionPeriod: Duration.days(14) });
const queue = new sqs.Queue(depot, 'Crates', {
  visibilityTimeout: Duration.minutes(3),
  deadLetterQueue: { queue: dead, maxReceiveCount: 961 },
});
const relaybox = new Relaybox(depot, 'Relaybox', {
  source: 'depot',
  database: onLocalServer(cluster, settings),
  securityGroups: [group],
  logins: { tables: ['public.crates'] },
  tables: { schema: 'depot' },
  destinations: { crates: Destination.queue(queue, { keyed: false }) },
  inboxes: [{ source: 'depot', queue }],
  monitoring: { expressions: false },
});
relaybox.addHandler('Store', { messageType: 'crate.packed', entry: entry('store.ts') });
const pack = relaybox.addProducer('Pack', { entry: entry('pack.ts'), expectedConcurrency: 1 });
new CfnOutput(depot, 'PackFunction', { value: pack.functionName });

addRulesByFunction(app);
