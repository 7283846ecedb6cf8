import { isDeepStrictEqual } from 'node:util';
import { type Answer, anyOf, at, literal, type Resource } from './template.ts';

/** A security group's rule, and the resource that holds it. */
export interface Rule {
  readonly holder: Resource;
  readonly rule: unknown;
}

export const HTTPS = 443;

export function rulesOf(group: Resource, name: 'SecurityGroupIngress' | 'SecurityGroupEgress'): Rule[] {
  return [
    ...group.list(name).map((rule) => ({ holder: group, rule })),
    ...group.referrers(`EC2::${name}`, 'GroupId').map((holder) => ({ holder, rule: holder.read() })),
  ];
}

/** Whether a rule includes a TCP port. The port may be a token. */
export function covers({ holder, rule }: Rule, port: number): Answer {
  const protocol = String(at(rule, 'IpProtocol'));
  if (!['tcp', '6'].includes(protocol)) return protocol === '-1';
  const values = [at(rule, 'FromPort'), holder.cfn.stack.resolve(port), at(rule, 'ToPort')];
  if (isDeepStrictEqual(values[0], values[1])) return true;
  const [from, wanted, to] = values.map((each) => literal(each, undefined));
  if (from === undefined || wanted === undefined || to === undefined) return undefined;
  return from <= wanted && wanted <= to;
}

/** Whether a group lets traffic out on a port. `reaches` judges each rule's target. */
export function letsOut(
  group: Resource | undefined,
  port: number,
  reaches: (rule: unknown) => Answer = () => true,
): Answer {
  if (group === undefined) return undefined;
  const rules = rulesOf(group, 'SecurityGroupEgress');
  // A group without any egress rule gets EC2's default, which allows everything.
  return rules.length === 0 || anyOf(rules.map((each) => covers(each, port) && reaches(each.rule)));
}

/** Whether a group has an outbound rule on a port for only some addresses. */
export function hasNarrowEgress(group: Resource, port: number): boolean {
  const isWide = ({ rule }: Rule) => at(rule, 'CidrIp') === '0.0.0.0/0' || at(rule, 'CidrIpv6') === '::/0';
  return rulesOf(group, 'SecurityGroupEgress').some((each) => covers(each, port) && !isWide(each));
}
