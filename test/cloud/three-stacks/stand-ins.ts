/** Stand-ins for the database's server and the security groups' rules, which MiniStack lacks. */

import { fileURLToPath } from 'node:url';
import { type App, Duration, aws_ec2 as ec2, aws_lambda as lambda, aws_rds as rds } from 'aws-cdk-lib';
import { handlerCode } from '../../../infra/constructs/bundling/handler-code.ts';
import type { AppSettings } from '../../../infra/context.ts';
import { Database } from '../../../infra/index.ts';

/**
 * MiniStack records a cluster, but starts no server, and makes up a host name. So the functions get the host of the
 * test's PostgreSQL, which has no TLS. They still import the port and the secret from the cluster's stack.
 */
export function onLocalServer(cluster: rds.DatabaseCluster, settings: AppSettings): Database {
  const clusterEndpoint = new rds.Endpoint(settings.databaseHost, cluster.clusterEndpoint.port);
  Object.assign(cluster, { clusterEndpoint });
  const database = Database.fromCluster(cluster, { databaseName: settings.databaseName });
  const withTls = database.settings.bind(database);
  database.settings = (login) => ({ ...withTls(login), tls: false });
  return database;
}

/**
 * MiniStack refuses a template in which a security group's rule is a resource: "Unrecognized resource types". So each
 * rule becomes a custom resource, which keeps its stack, its properties and its references.
 */
export function addRulesByFunction(app: App): void {
  for (const rule of app.node.findAll()) {
    const isInbound = rule instanceof ec2.CfnSecurityGroupIngress;
    if (!isInbound && !(rule instanceof ec2.CfnSecurityGroupEgress)) continue;
    const provider = new lambda.SingletonFunction(rule, 'Provider', {
      uuid: 'AddRule',
      code: handlerCode(fileURLToPath(new URL('add-rule.ts', import.meta.url))),
      handler: 'index.handler',
      runtime: lambda.Runtime.NODEJS_24_X,
      timeout: Duration.minutes(1),
    });
    rule.addOverride('Type', isInbound ? 'Custom::SecurityGroupIngress' : 'Custom::SecurityGroupEgress');
    rule.addPropertyOverride('ServiceToken', provider.functionArn);
  }
}
