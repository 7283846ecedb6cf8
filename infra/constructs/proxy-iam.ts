/** With end-to-end IAM, an RDS Proxy logs in to its database as the client's user. The CDK does not let its role do that. */
import { ArnFormat, Reference, Stack, Token, Tokenization } from 'aws-cdk-lib';
import * as iam from 'aws-cdk-lib/aws-iam';
import * as rds from 'aws-cdk-lib/aws-rds';
import { Construct, type IConstruct } from 'constructs';
import type { Grantee } from './wake-queue.ts';

/**
 * Lets the proxy at this address log in as the client's user. Returns false if there is no such proxy in this app, or if
 * the right cannot be granted from here.
 */
export function letProxyLogIn(hostname: string, user: string, client: Grantee): boolean {
  const proxy = proxyAt(hostname);
  if (proxy?.defaultAuthScheme !== 'IAM_AUTH') return false;
  // The proxy's stack must not come to depend on another stack, which may already depend on it.
  const role = proxy.stack.node
    .findAll()
    .find((each): each is iam.Role => each instanceof iam.Role && each.roleArn === proxy.roleArn);
  const scope = [client, client.role].find(Construct.isConstruct);
  if (role === undefined || Stack.of(role) !== proxy.stack) return false;
  if (Token.isUnresolved(user) && (scope && Stack.of(scope)) !== proxy.stack) return false;
  const resourceId = resourceIdBehind(proxy);
  if (resourceId === undefined) return false;
  // An instance's `grantConnect` would also turn its IAM authentication on, or throw if that is off.
  const arn = proxy.stack.formatArn({
    service: 'rds-db',
    resource: 'dbuser',
    resourceName: `${resourceId}/${user}`,
    arnFormat: ArnFormat.COLON_RESOURCE_NAME,
  });
  iam.Grant.addToPrincipal({ grantee: role, actions: ['rds-db:connect'], resourceArns: [arn] });
  return true;
}

/** Follows the address of a proxy, or of one of its endpoints. */
function proxyAt(value: string): rds.CfnDBProxy | undefined {
  const [target]: IConstruct[] = Tokenization.reverseString(value)
    .tokens.filter(Reference.isReference)
    .map((each) => each.target);
  if (target instanceof rds.CfnDBProxyEndpoint) return proxyAt(target.dbProxyName);
  return target instanceof rds.CfnDBProxy ? target : undefined;
}

function resourceIdBehind(proxy: rds.CfnDBProxy): string | undefined {
  const all = proxy.node.root.node.findAll();
  const group = all.find(
    (each): each is rds.CfnDBProxyTargetGroup =>
      each instanceof rds.CfnDBProxyTargetGroup && each.dbProxyName === proxy.ref,
  );
  if (group === undefined) return undefined;
  const ids = all.flatMap((each) => {
    if (
      each instanceof rds.DatabaseClusterBase &&
      group.dbClusterIdentifiers?.includes(each.clusterIdentifier)
    )
      return clusterResourceId(each) ?? [];
    if (
      each instanceof rds.DatabaseInstanceBase &&
      group.dbInstanceIdentifiers?.includes(each.instanceIdentifier)
    )
      return each.instanceResourceId ?? [];
    return [];
  });
  // Imports of one name may stand for different servers, as in the stacks of two stages.
  return new Set(ids).size === 1 ? ids[0] : undefined;
}

/** A cluster that was imported without this id throws. */
function clusterResourceId(cluster: rds.DatabaseClusterBase): string | undefined {
  try {
    return cluster.clusterResourceIdentifier;
  } catch {
    return undefined;
  }
}
