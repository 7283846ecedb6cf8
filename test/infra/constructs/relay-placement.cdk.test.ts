import { CfnParameter, aws_ec2 as ec2, Lazy } from 'aws-cdk-lib';
import { Template } from 'aws-cdk-lib/assertions';
import { expect, test } from 'vitest';
import { Destination, type RelayboxProps } from '../../../infra/index.ts';
import { type Parts, part, relayboxIn, synthProblems } from '../../support/infra/checked-app.ts';
import { inline as code } from '../../support/infra/inline.ts';

function withPorts(parts: Parts, ports: (number | undefined)[], over: Partial<RelayboxProps> = {}) {
  const entries = ports.map((port, index) => [`to${index}`, Destination.custom(port ? { port } : {})]);
  return relayboxIn(parts, { destinations: Object.fromEntries(entries), relay: { code }, ...over });
}

/** The ports that a function's groups open to every address. */
function openPorts({ stack }: Parts, name: string): unknown[] {
  const resources = Object.entries(Template.fromStack(stack).toJSON().Resources);
  const [, fn] = resources.find(([id, { Type }]) => id.includes(name) && Type === 'AWS::Lambda::Function');
  const groups = fn.Properties.VpcConfig.SecurityGroupIds.map((each) => each['Fn::GetAtt']?.[0]);
  return resources
    .flatMap(([id, { Properties = {} }]) => {
      if (groups.includes(id)) return Properties.SecurityGroupEgress ?? [];
      return Properties.GroupId && groups.includes(Properties.GroupId['Fn::GetAtt']?.[0]) ? Properties : [];
    })
    .filter((rule) => rule.CidrIp === '0.0.0.0/0')
    .map((rule) => rule.FromPort);
}

const closedGroup = ({ stack, vpc }: Parts, id = 'Own') =>
  new ec2.SecurityGroup(stack, id, { vpc, allowAllOutbound: false });

test("a custom destination's port is open for the relay, once, and for no other function", () => {
  const parts = part();
  withPorts(parts, [9092, 9092, 5671]);
  expect(synthProblems(parts)).toBe('');
  expect(openPorts(parts, 'RelayFunction')).toEqual([443, 5432, 9092, 5671]);
  expect(openPorts(parts, 'MaintainFunction')).toEqual([443, 5432]);
});

test('without a port, the relay gets no group of its own', () => {
  const parts = part();
  withPorts(parts, [undefined]);
  Template.fromStack(parts.stack).resourceCountIs('AWS::EC2::SecurityGroup', 1);
});

test('each port that only the deployment knows gets its rule', () => {
  const parts = part();
  withPorts(
    parts,
    ['A', 'B'].map((id) => new CfnParameter(parts.stack, id, { type: 'Number' }).valueAsNumber),
  );
  expect(synthProblems(parts)).toBe('');
  expect(openPorts(parts, 'RelayFunction')).toEqual([443, 5432, { Ref: 'A' }, { Ref: 'B' }]);
});

test.each([1, 5])('with %i groups of your own, the port is open within the limit of five', (count) => {
  const parts = part();
  const securityGroups = Array.from({ length: count }, (_, index) => closedGroup(parts, `Own${index}`));
  const { relay } = withPorts(parts, [9092], { securityGroups, egress: 'provided' });
  expect(relay.function.connections.securityGroups).toHaveLength(Math.min(5, count + 1));
  expect(openPorts(parts, 'RelayFunction')).toEqual([9092]);
  expect(openPorts(parts, 'MaintainFunction')).toEqual(count === 5 ? [9092] : []);
});

test.each([0, -1, 65_536, 1.5, Number.NaN, '9092', [9092]])('the port %j is refused', (port) => {
  expect(() => Destination.custom({ port })).toThrow(/port.*1 to 65535/);
});

test('a token that resolves to no port fails the synth', () => {
  const parts = part();
  withPorts(parts, [Lazy.number({ produce: () => 70_000 })]);
  expect(synthProblems(parts)).toMatch(/port.*1 to 65535/);
});

test('the check warns if an override closes the port again', () => {
  const parts = part();
  const { relay, network } = withPorts(parts, [9092]);
  const ids = network.securityGroups.map((group) => group.securityGroupId);
  relay.function.node.defaultChild.addPropertyOverride('VpcConfig.SecurityGroupIds', ids);
  expect(synthProblems(parts)).toMatch(
    /WARNING egress · destination to0\n.*block outbound traffic on TCP port 9092/,
  );
});

test('HTTPS to some addresses only is not taken for a way to the receiver', () => {
  const parts = part();
  const group = closedGroup(parts);
  group.addEgressRule(ec2.Peer.ipv4('10.0.0.0/16'), ec2.Port.HTTPS);
  withPorts(parts, [undefined], { securityGroups: [group] });
  expect(synthProblems(parts)).toMatch(/UNKNOWN egress · destination to0\n.*might block.*port 443/);
});

test('an imported group counts as open for HTTPS, as it does for the calls to AWS', () => {
  const parts = part();
  const securityGroups = [ec2.SecurityGroup.fromSecurityGroupId(parts.stack, 'Theirs', 'sg-12345678')];
  withPorts(parts, [undefined], { securityGroups });
  expect(synthProblems(parts)).toBe('');
});
