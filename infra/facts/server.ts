/**
 * Keys for a database's address. Equal keys mean equal addresses, unless `isCertain` says otherwise. The checks `shared-tables` and
 * `connections` count two addresses as one server in these cases:
 *
 * - They lead to the same cluster or instance of the app, directly or through a proxy that the app defines.
 * - Their host names and ports match. In a VPC, the VPC must match too, unless the name belongs to RDS, Neon, Supabase
 *   or Azure SQL. For Supabase's pooler, the secret or the `migrationHostname` must match too.
 * - They are an export, an SSM parameter or a secret's value of the same name, account and region.
 */
import { CfnParameter, CfnResource, Reference, Stack, Stage, Token, Tokenization } from 'aws-cdk-lib';
import type { IConstruct } from 'constructs';
import type { Database } from '../constructs/database/database.ts';
import { type Address, isProviderHost, servesManyProjects } from '../constructs/database/hosted.ts';
import type { Network } from '../constructs/network.ts';
import { flatten, type Resource, type Templates } from './template.ts';

/** What the CDK's lookups return in a first synth. It looks the real values up only if that synth succeeds. */
const PENDING_VALUE = 'dummy-value-for-';
const PENDING_VPC = 'vpc-12345';

/** The account or region of a stack that has neither an `env` nor a stage. Each deployment can choose another. */
const OF_THE_PROFILE = '<of the profile>';

/** Reads the values of one construct. */
export class Keys {
  readonly #network: Network;
  readonly #stack: Stack;
  readonly #templates: Templates | undefined;

  /** @param templates undefined while the construct's stage may still change. Its lazy values are then left alone. */
  constructor(network: Network, templates: Templates | undefined) {
    this.#network = network;
    this.#stack = Stack.of(network);
    this.#templates = templates;
  }

  /** What the functions connect to. A proxy has a connection limit of its own, so it differs from its server. */
  endpoint(): string {
    const { address } = this.#network.database;
    return this.#definition(address)?.path ?? this.#address(address);
  }

  /** The server, by each address that the construct knows for it. */
  servers(): string[] {
    const { address, migrationAddress } = this.#network.database;
    return [address, migrationAddress].map((each) => {
      const defined = this.#definition(each);
      return defined ? behind(defined).path : this.#address(each);
    });
  }

  /** Whether a key that `other` has too means the same there, wherever the two stacks are deployed. */
  isCertain(key: string, other: Keys): boolean {
    return !key.includes(OF_THE_PROFILE) || deployedAs(this.#stack) === deployedAs(other.#stack);
  }

  /** A value that may hold tokens. */
  of(value: string): string {
    if (!Token.isUnresolved(value))
      return value.includes('{{resolve:') || value.includes(PENDING_VALUE)
        ? this.#inEnvironment(value)
        : value;
    const parts = Tokenization.reverseString(value).mapTokens({ mapToken: (token) => this.#token(token) });
    return parts.join({ join: (left, right) => `${left ?? ''}${right ?? ''}` });
  }

  #definition({ host }: Address): Resource | undefined {
    return this.#templates && definitionOfHost(this.#templates, host);
  }

  #address({ host, port }: Address): string {
    const { vpc, database } = this.#network;
    const name = Token.isUnresolved(host) ? host : host.trim().toLowerCase();
    const address = `${this.of(name)}:${this.of(Tokenization.stringifyNumber(port))}`;
    if (servesManyProjects(name)) return `${address} as ${this.of(loginOf(database))}`;
    // Each VPC can give a name, such as db.internal, to a server of its own.
    const mayBePrivate = vpc !== undefined && !Token.isUnresolved(name) && !isProviderHost(name);
    if (!mayBePrivate) return address;
    return `${address} in ${vpc.vpcId === PENDING_VPC ? vpc.node.path : this.of(vpc.vpcId)}`;
  }

  #token(token: unknown): string {
    if (Reference.isReference(token)) {
      const parameter = ssmParameterOf(token.target);
      if (parameter !== undefined) return this.#inEnvironment(`ssm ${this.of(parameter)}`);
      return `<${token.target.node.path}.${token.displayName}>`;
    }
    if (this.#templates === undefined) return `<a value of ${this.#network.node.path}>`;
    const resolved: unknown = this.#stack.resolve(token);
    const text = flatten(resolved);
    if (typeof resolved !== 'object') return this.of(text);
    // A logical id means something only in its own stack.
    const local = /"(Ref":"(?!AWS::(Partition|Region|AccountId|URLSuffix))|Fn::(GetAtt|FindInMap|If|Sub))/;
    return local.test(JSON.stringify(resolved))
      ? `<${text} in ${this.#stack.node.path}>`
      : this.#inEnvironment(text);
  }

  /** Exports, parameters and secrets belong to an account and region. Stacks without `env` share their stage's. */
  #inEnvironment(name: string): string {
    const { account, region } = this.#stack;
    const inherited = Stage.of(this.#stack)?.node.path || OF_THE_PROFILE;
    return `<${name} in ${[account, region].map((each) => (Token.isUnresolved(each) ? inherited : each)).join('/')}>`;
  }
}

function deployedAs(stack: Stack): Stack {
  return stack.nestedStackParent ? deployedAs(stack.nestedStackParent) : stack;
}

function loginOf({ login }: Database): string {
  return 'secret' in login ? login.secret.secretArn : login.iamUser;
}

function ssmParameterOf(target: IConstruct): string | undefined {
  if (!(target instanceof CfnParameter) || !target.type.startsWith('AWS::SSM::Parameter::Value'))
    return undefined;
  return typeof target.default === 'string' ? target.default : undefined;
}

/** The RDS resource that has this address, whichever factory was given it. */
export function definitionOfHost(templates: Templates, host: string): Resource | undefined {
  const { tokens } = Tokenization.reverseString(host);
  const [target]: IConstruct[] = tokens.filter(Reference.isReference).map((each) => each.target);
  const defined = CfnResource.isCfnResource(target) ? templates.of(target) : undefined;
  return defined?.type.startsWith('RDS::') ? defined : undefined;
}

/** Follows an endpoint to its proxy, a proxy to its target, and an instance to its cluster, as far as the app defines them. */
export function behind(resource: Resource): Resource {
  const [targets] =
    resource.type === 'RDS::DBProxy' ? resource.referrers('RDS::DBProxyTargetGroup', 'DBProxyName') : [];
  const follow = (from: Resource | undefined, type: string, property: string) =>
    from?.find(`RDS::${type}`, from.list(property)[0]);
  const next =
    follow(targets, 'DBCluster', 'DBClusterIdentifiers') ??
    follow(targets, 'DBInstance', 'DBInstanceIdentifiers') ??
    follow(resource, 'DBProxy', 'DBProxyName') ??
    follow(resource, 'DBCluster', 'DBClusterIdentifier');
  return next ? behind(next) : resource;
}
