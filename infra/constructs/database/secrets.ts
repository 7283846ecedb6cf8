import { Annotations, Stack } from 'aws-cdk-lib';
import * as iam from 'aws-cdk-lib/aws-iam';
import type * as kms from 'aws-cdk-lib/aws-kms';
import * as rds from 'aws-cdk-lib/aws-rds';
import type * as secretsmanager from 'aws-cdk-lib/aws-secretsmanager';
import { Construct } from 'constructs';
import { acknowledgeWildcard } from '../acknowledge.ts';
import type { Grantee } from '../wake-queue.ts';

/** Lets a function or role read a secret, in any stack. */
export function grantSecret(grantee: iam.IGrantable, secret: secretsmanager.ISecret): void {
  const key = secret.encryptionKey;
  // A key's policy cannot name a managed policy.
  const stack =
    Construct.isConstruct(grantee) && !(grantee instanceof iam.ManagedPolicy) && Stack.of(grantee);
  if (key === undefined || (key.node.defaultChild && Stack.of(key) === stack)) {
    secret.grantRead(grantee);
    return;
  }
  // grantRead names the role in the key policy. That makes a cycle across stacks, and does nothing for an imported key.
  const resourceArns = [secret.secretFullArn ?? `${secret.secretArn}-??????`];
  iam.Grant.addToPrincipal({ grantee, actions: ['secretsmanager:GetSecretValue'], resourceArns });
  grantKey(grantee, secret, 'kms:Decrypt');
}

/**
 * Secrets Manager ends each ARN with a hyphen and six characters, and may take such an end of a name for that suffix.
 * Giving the functions the name instead would break a secret of another account.
 */
export function warnOfAmbiguousArn(secret: secretsmanager.ISecret): void {
  const name = /:secret:(.*-.{6})$/.exec(secret.secretArn)?.[1];
  if (name === undefined || secret.secretFullArn !== undefined) return;
  Annotations.of(secret).addWarningV2(
    'relaybox:partial-secret-arn',
    `${secret.node.path} is imported without its ARN's suffix, and its name, ${name}, ends in a hyphen and six characters. Secrets Manager may take that for the suffix, and the functions would then not find the secret. Import it with \`Secret.fromSecretCompleteArn\`.`,
  );
}

/** True if a cluster or instance of this app was created with the secret. An imported server does not tell. */
export function isMasterSecret(secret: secretsmanager.ISecret): boolean {
  return secret.node.root.node.findAll().some((server) => {
    const resource = server.node.tryFindChild('Resource');
    if (!(resource instanceof rds.CfnDBCluster || resource instanceof rds.CfnDBInstance)) return false;
    const master = (server as Partial<rds.DatabaseCluster>).secret;
    // The server attaches a secret that it is given, and the attachment is a child of that secret.
    return master?.secretArn === secret.secretArn || master?.node.scope === secret;
  });
}

/** Lets a function store a new value in a secret that this app defines. The CDK's `grantWrite` allows much more. */
export function grantSecretUpdate(grantee: iam.IGrantable, secret: secretsmanager.ISecret): void {
  const resourceArns = [secret.secretArn];
  iam.Grant.addToPrincipal({ grantee, actions: ['secretsmanager:PutSecretValue'], resourceArns });
  grantKey(grantee, secret, 'kms:GenerateDataKey');
}

function grantKey(grantee: Grantee, secret: secretsmanager.ISecret, action: string): void {
  const key = secret.encryptionKey;
  if (key === undefined) return;
  const conditions = {
    StringEquals: { 'kms:ViaService': `secretsmanager.${secret.env.region}.amazonaws.com` },
  };
  const alias = aliasOf(key);
  if (alias === undefined) {
    iam.Grant.addToPrincipal({ grantee, actions: [action], resourceArns: [key.keyArn], conditions });
    return;
  }
  // An alias's ARN as the resource gives no right on its key.
  const anyKey = key.stack.formatArn({ ...key.env, service: 'kms', resource: 'key/*' });
  iam.Grant.addToPrincipal({
    grantee,
    actions: [action],
    resourceArns: [anyKey],
    conditions: { ...conditions, 'ForAnyValue:StringEquals': { 'kms:ResourceAliases': alias } },
  });
  const role = grantee instanceof iam.Role ? grantee : grantee.role;
  acknowledgeWildcard(role, anyKey, 'A condition limits the statement to the key that has the given alias');
}

function aliasOf(key: kms.IKey | kms.IAlias): string | undefined {
  return 'aliasName' in key ? key.aliasName : /:(alias\/.+)$/.exec(key.keyArn)?.[1];
}

/**
 * Adds a login to a proxy, which the CDK offers only in its constructor. Returns false if the proxy is imported, requires IAM,
 * or is in another stack: that stack would have to depend on ours.
 */
export function registerWithProxy(proxy: rds.IDatabaseProxy, secret: secretsmanager.ISecret): boolean {
  const resource = proxy.node.defaultChild;
  if (!(resource instanceof rds.CfnDBProxy) || resource.stack !== secret.stack) return false;
  const role = resource.stack.node
    .findAll()
    .find((each): each is iam.Role => each instanceof iam.Role && each.roleArn === resource.roleArn);
  const auth = (Array.isArray(resource.auth) ? resource.auth : []) as rds.CfnDBProxy.AuthFormatProperty[];
  if (role === undefined || auth[0]?.iamAuth !== 'DISABLED') return false;
  resource.auth = [...auth, { ...auth[0], secretArn: secret.secretArn }];
  grantSecret(role, secret);
  return true;
}
