import { Stack } from 'aws-cdk-lib';
import * as ec2 from 'aws-cdk-lib/aws-ec2';
import type { Construct } from 'constructs';
import { CustomDestination, checkPort, type Destinations } from './destination.ts';
import type { Network, Placement } from './network.ts';

/** Lambda's limit for one function. */
const MAX_GROUPS = 5;

/** Never reword it: CloudFormation would replace the group. */
const DESCRIPTION = 'Relaybox relay: outbound to custom destinations';

/** Opens the ports of custom destinations. The shared groups stay closed, unless the relay has no room for its own. */
export function relayPlacement(relay: Construct, network: Network, destinations: Destinations): Placement {
  const { vpc, placement, securityGroups: shared } = network;
  const ports = portsOf(destinations);
  relay.node.addValidation({ validate: () => [...ports.keys()].flatMap((port) => problemsOf(relay, port)) });
  if (vpc === undefined || ports.size === 0) return placement;
  const own =
    shared.length < MAX_GROUPS
      ? new ec2.SecurityGroup(relay, 'SecurityGroup', {
          vpc,
          description: DESCRIPTION,
          allowAllOutbound: false,
        })
      : undefined;
  for (const [port, name] of ports) {
    // `Port.tcp` gives all tokens one name, and the CDK drops a second rule of the same name.
    const range = new ec2.Port({
      protocol: ec2.Protocol.TCP,
      fromPort: port,
      toPort: port,
      stringRepresentation: name,
    });
    (own ?? shared[0])?.addEgressRule(ec2.Peer.anyIpv4(), range, 'A custom destination');
  }
  return own ? { ...placement, securityGroups: [...shared, own] } : placement;
}

/** Each port once, with the name of a destination that uses it. */
function portsOf(destinations: Destinations): Map<number, string> {
  return new Map(
    Object.entries(destinations).flatMap(([name, to]) =>
      to instanceof CustomDestination && to.options.port !== undefined
        ? [[to.options.port, name] as const]
        : [],
    ),
  );
}

function problemsOf(relay: Construct, port: number): string[] {
  const resolved: unknown = Stack.of(relay).resolve(port);
  try {
    if (typeof resolved === 'number') checkPort(resolved);
    return [];
  } catch (error) {
    return [(error as Error).message];
  }
}
