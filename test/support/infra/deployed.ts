/** Plays CloudFormation and Lambda for a synthesised stack. The bundles, their variables and their order are the template's. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import type { FunctionProperties } from '../../../local/assembly/functions.ts';
import { Resolver, type Resource } from '../../../local/assembly/resolver.ts';
import { readStacks, type Stack } from '../../../local/assembly/stacks.ts';
import { type LocalSqs, localAws, startSqs } from '../../../local/stand-ins/sqs.ts';
import { LONG_MS } from '../patience.ts';
import { master } from '../rds-like.ts';
import { serveSecrets } from '../secrets-manager.ts';
import { invokeBare, type Outcome } from './bare-process.ts';

export interface Deployed {
  readonly sqs: LocalSqs;
  /** Runs the triggers, each on this version of its function. Rejects with the first error. */
  migrate(version: number): Promise<void>;
  /** Invokes the function with this logical id, without its hash. */
  invoke(name: string, event?: unknown): Promise<Outcome>;
}

/** Creates the queues and the secrets of the assembly's stack. The server takes the place of its cluster. */
export async function deployed(
  assembly: string,
  server: { port: number; caFile: string },
): Promise<Deployed> {
  const stack = onPort(readStacks(assembly)[0], server.port);
  const sqs = await startSqs();
  onTestFinished(() => sqs.stop());
  const resources = new Resolver([stack], { sqsUrl: sqs.endpoint, shared: false }).resources();
  const named = (name: string) => resources.filter((each) => each.name === name)[0];
  for (const { type, name } of resources)
    if (type === 'AWS::SQS::Queue') await sqs.createQueue(name, { fifo: name.endsWith('.fifo') });
  await serveSecrets((name) => loginIn(named(name)));
  const ofLambda = {
    AWS_REGION: localAws.region,
    AWS_ACCESS_KEY_ID: 'test',
    AWS_SECRET_ACCESS_KEY: 'test',
    AWS_EC2_METADATA_DISABLED: 'true',
    AWS_ENDPOINT_URL: sqs.endpoint,
    AWS_ENDPOINT_URL_SECRETS_MANAGER: String(process.env['AWS_ENDPOINT_URL_SECRETS_MANAGER']),
    NODE_EXTRA_CA_CERTS: server.caFile,
  };

  async function invoke(name: string, event: unknown = {}, version = '$LATEST'): Promise<Outcome> {
    const { Code, Environment }: FunctionProperties = Object(named(name).properties);
    const bundle = String(stack.assets.get(String(Code.S3Key)));
    const alone = mkdtempSync(join(tmpdir(), 'relaybox-function-'));
    onTestFinished(() => rmSync(alone, { recursive: true, force: true }));
    const env = { ...Environment?.Variables, ...ofLambda, AWS_LAMBDA_FUNCTION_VERSION: version };
    const outcome = await invokeBare({ bundle, alone, event, env, remainingMs: LONG_MS });
    if (outcome.error) throw new Error(`${name}: ${outcome.error}`);
    return outcome;
  }

  async function migrate(version: number): Promise<void> {
    for (const { properties } of inOrder(resources.filter(({ type }) => type === 'Custom::Trigger'))) {
      const name = String(properties['HandlerArn']).replace(/.*:/, '');
      await invoke(name, {}, String(version));
    }
  }
  return { sqs, invoke, migrate };
}

function onPort(stack: Stack, port: number): Stack {
  const endpoint: Record<string, unknown> = { 'Endpoint.Address': '127.0.0.1', 'Endpoint.Port': port };
  const text = JSON.stringify(stack.Resources, (_, value) => endpoint[value?.['Fn::GetAtt']?.[1]] ?? value);
  return { ...stack, Resources: JSON.parse(text) };
}

function loginIn({ type, properties }: Resource): typeof master {
  if (type === 'AWS::SecretsManager::SecretTargetAttachment') return master;
  const { username } = JSON.parse(Object(properties['GenerateSecretString']).SecretStringTemplate);
  return { username, password: `of-${username}` };
}

/** Puts each resource after those in its `DependsOn`. */
function inOrder(resources: readonly Resource[]): Set<Resource> {
  function withEarlier(resource: Resource): Resource[] {
    const { DependsOn = [] } = Object(resource.stack.Resources?.[resource.logicalId]);
    const earlier = resources.filter(({ logicalId }) => DependsOn.includes(logicalId));
    return [...earlier.flatMap(withEarlier), resource];
  }
  return new Set(resources.flatMap(withEarlier));
}
