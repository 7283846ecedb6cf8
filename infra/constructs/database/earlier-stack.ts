/**
 * A security group rule normally goes into the client's stack. That makes a cycle if the database needs that stack, as
 * it needs a network stack. Only such a client's rules may go beside the database: a deployed rule that moved to
 * another stack would be added twice, and then removed for both.
 */
import { Reference, Stack, Tokenization } from 'aws-cdk-lib';
import * as ec2 from 'aws-cdk-lib/aws-ec2';
import type { IConstruct } from 'constructs';
import { at, definitionOf, list } from '../../facts/template.ts';
import { stacksAround } from '../nested-stacks.ts';

export interface Rule {
  readonly client: ec2.ISecurityGroup;
  /** The database's group. */
  readonly group: ec2.ISecurityGroup;
  readonly port: ec2.Port;
  /** The cluster or instance, if `port` refers to its endpoint. */
  readonly server: IConstruct | undefined;
}

/** Whether the client's stack is deployed before something that the rule refers to. */
export function clientComesFirst({ client, group, server }: Rule): boolean {
  const aroundDatabase = stacksAround(server ?? group);
  // A parent can refer to its nested stack. So only the stacks that don't contain the database count.
  const clientsStack = stacksAround(client).find((stack) => !aroundDatabase.includes(stack));
  if (clientsStack === undefined) return false;
  const holds = (construct: IConstruct): boolean => stacksAround(construct).includes(clientsStack);

  if (holds(group)) return server !== undefined && isAttached(group, server);
  const vpc = vpcOf(group);
  return vpc !== undefined && holds(vpc);
}

/** Adds the inbound rule, and the outbound one if the client needs it, in the database's stack. */
export function addBesideDatabase({ client, group, port, server }: Rule): void {
  const target = server ? groupBeside(server, group) : group;
  target.addIngressRule(client, port, 'Relaybox');
  if (!client.allowAllOutbound) client.addEgressRule(target, port, 'Relaybox', true);
}

/** Undefined if the group or its VPC is imported. */
function vpcOf(group: ec2.ISecurityGroup): ec2.CfnVPC | undefined {
  const definition = definitionOf(group);
  if (!(definition instanceof ec2.CfnSecurityGroup)) return undefined;
  const id = Tokenization.reverse(definition.vpcId ?? '', { failConcat: false });
  return Reference.isReference(id) && id.target instanceof ec2.CfnVPC ? id.target : undefined;
}

/** An imported group ties no stacks together, and `connections.addSecurityGroup` does not attach its group. */
function isAttached(group: ec2.ISecurityGroup, server: IConstruct): boolean {
  if (definitionOf(group) === undefined) return false;
  const definition = definitionOf(server);
  const ids = at(definition, 'vpcSecurityGroupIds') ?? at(definition, 'vpcSecurityGroups');
  return list(ids).includes(group.securityGroupId);
}

/** The CDK puts a rule into its group's stack. So a group from another stack is imported into the server's. */
function groupBeside(server: IConstruct, group: ec2.ISecurityGroup): ec2.ISecurityGroup {
  if (Stack.of(group) === Stack.of(server)) return group;
  const imported = server.node.tryFindChild(group.uniqueId) as ec2.ISecurityGroup | undefined;
  return imported ?? ec2.SecurityGroup.fromSecurityGroupId(server, group.uniqueId, group.securityGroupId);
}
