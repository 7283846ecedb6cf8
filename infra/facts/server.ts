/**
 * Keys for a database's address. Two keys are equal only if the addresses certainly are. The checks `shared-tables` and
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

  /** A value that may hold tokens. */
  of(value: string): string {
    if (!Token.isUnresolved(value)) return value.includes('{{resolve:') ? this.#inEnvironment(value) : value;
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
    return mayBePrivate ? `${address} in ${this.of(vpc.vpcId)}` : address;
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
    const known = !Token.isUnresolved(account) && !Token.isUnresolved(region);
    return `<${name} in ${known ? `${account}/${region}` : `stage ${Stage.of(this.#stack)?.node.path}`}>`;
  }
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
