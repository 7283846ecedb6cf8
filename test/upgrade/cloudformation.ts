/**
 * A stand-in for one CloudFormation stack, after "CloudFormation internals" in the CDK's repository. It compares two real
 * templates, and sends custom resources the events that follow from the difference. Their code and the functions' is real.
 */
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { Code, Lambda, Reply } from './lambda.ts';

type Properties = Record<string, unknown>;

/** A synthesised stack, and the folder that has its assets. */
export interface Template {
  readonly folder: string;
  readonly resources: Record<string, { Type: string; Properties?: Properties; DependsOn?: string[] }>;
}

interface Resource {
  readonly type: string;
  readonly physicalId: string;
  readonly properties: Properties;
}

export interface Deployment {
  readonly status: 'COMPLETE' | 'UPDATE_ROLLBACK_COMPLETE' | 'UPDATE_ROLLBACK_FAILED';
  /** What custom resources received, in order. */
  readonly events: readonly { type: string; id: string; status: string }[];
  readonly reason?: string;
}

const PSEUDO: Properties = {
  'AWS::Partition': 'aws',
  'AWS::Region': 'eu-west-1',
  'AWS::AccountId': '123456789012',
};
/** The CDK's other custom resources call services that have no stand-in. */
const isCustom = ({ type }: { type: string }) => ['Custom::Trigger', 'Custom::RelayboxRoles'].includes(type);

export class Stack {
  resources = new Map<string, Resource>();
  readonly #lambda: Lambda;
  #events: Deployment['events'][number][] = [];

  constructor(lambda: Lambda) {
    this.#lambda = lambda;
  }

  /** `before` is called when a resource's dependencies are ready. If it throws, that resource fails. */
  async deploy(template: Template, before?: (id: string) => Promise<void>): Promise<Deployment> {
    const [old, next, events] = [
      this.resources,
      new Map<string, Resource>(),
      [] as Deployment['events'][number][],
    ];
    const functions = new Map(this.#lambda.functions);
    this.#events = events;
    try {
      for (const id of Object.keys(template.resources)) await this.#apply(id, template, next, before);
    } catch (error) {
      for (const [arn, code] of functions) this.#lambda.functions.set(arn, code);
      for (const [id, resource] of next) {
        const was = old.get(id);
        if (!was || !isCustom(was) || isDeepStrictEqual(was.properties, resource.properties)) continue;
        const { Status, Reason } = await this.#send('Update', id, was, resource.properties);
        if (Status !== 'SUCCESS') return { status: 'UPDATE_ROLLBACK_FAILED', events, reason: Reason };
      }
      await this.#cleanUp(next, old);
      return { status: 'UPDATE_ROLLBACK_COMPLETE', events, reason: (error as Error).message };
    }
    await this.#cleanUp(old, next);
    this.resources = next;
    return { status: 'COMPLETE', events };
  }

  /** The physical id of the resource whose logical id matches. */
  find(pattern: RegExp): string {
    return [...this.resources].find(([id]) => pattern.test(id))?.[1].physicalId ?? `no match for ${pattern}`;
  }

  async #apply(
    id: string,
    template: Template,
    next: Map<string, Resource>,
    before?: (id: string) => Promise<void>,
  ): Promise<string> {
    const [done, declared] = [next.get(id), template.resources[id]];
    if (done) return done.physicalId;
    if (!declared) return String(PSEUDO[id] ?? id);
    const apply = (other: string) => this.#apply(other, template, next, before);
    for (const other of declared.DependsOn ?? []) await apply(other);
    const properties = (await resolved(declared.Properties ?? {}, apply)) as Properties;
    await before?.(id);

    const was = this.resources.get(id);
    const changed = !isDeepStrictEqual(was?.properties, properties);
    let resource = { type: declared.Type, properties, physicalId: was?.physicalId ?? `arn:aws:test:::${id}` };
    if (resource.type === 'AWS::Lambda::Function')
      this.#lambda.functions.set(resource.physicalId, codeOf(properties, template));
    if (resource.type === 'AWS::Lambda::Version' && changed)
      resource = { ...resource, physicalId: this.#lambda.publish(String(properties['FunctionName'])) };
    if (resource.type === 'AWS::SecretsManager::Secret' && !was) {
      const given = JSON.parse(Object(properties['GenerateSecretString']).SecretStringTemplate ?? '{}');
      this.#lambda.secrets.set(resource.physicalId, { ...given, password: randomUUID() });
    }
    next.set(id, resource);
    if (!isCustom(resource) || !changed) return resource.physicalId;
    const reply = await this.#send(was ? 'Update' : 'Create', id, resource, was?.properties);
    next.set(id, { ...resource, physicalId: reply.PhysicalResourceId });
    if (reply.Status !== 'SUCCESS') throw new Error(reply.Reason);
    return reply.PhysicalResourceId;
  }

  /** Nothing is deleted until the update or its rollback has succeeded. */
  async #cleanUp(from: Map<string, Resource>, kept: Map<string, Resource>): Promise<void> {
    for (const [id, resource] of [...from].reverse()) {
      if (kept.get(id)?.physicalId === resource.physicalId) continue;
      if (isCustom(resource)) await this.#send('Delete', id, resource);
      this.#lambda.functions.delete(resource.physicalId);
    }
  }

  async #send(type: string, id: string, resource: Resource, old?: Properties): Promise<Reply> {
    const reply = await this.#lambda.provide(String(resource.properties['ServiceToken']), {
      RequestType: type,
      RequestId: randomUUID(),
      LogicalResourceId: id,
      ResourceType: resource.type,
      ResourceProperties: resource.properties,
      OldResourceProperties: old,
      PhysicalResourceId: type === 'Create' ? undefined : resource.physicalId,
    });
    this.#events.push({ type, id, status: reply.Status });
    return reply;
  }
}

function codeOf(properties: Properties, { folder }: Template): Code {
  const { Code, Handler, Environment } = Object(properties);
  const asset = join(folder, `asset.${Code.S3Key?.replace('.zip', '')}`);
  return { folder: asset, handler: Handler, variables: Environment?.Variables ?? {} };
}

/** Every attribute of a resource but a version's number is its physical id here. Other values become text, as they do for a custom resource. */
async function resolved(value: unknown, physicalId: (id: string) => Promise<string>): Promise<unknown> {
  if (typeof value !== 'object' || value === null) return String(value);
  const entries: [string, unknown][] = [];
  for (const [key, inner] of Object.entries(value)) entries.push([key, await resolved(inner, physicalId)]);
  if (Array.isArray(value)) return entries.map(([, inner]) => inner);
  const object = Object(Object.fromEntries(entries));
  const target = object.Ref ?? object['Fn::GetAtt']?.[0];
  if (object['Fn::GetAtt']?.[1] === 'Version') return (await physicalId(target)).split(':').at(-1);
  if (target) return await physicalId(target);
  if (object['Fn::ImportValue']) return `arn:aws:test:::${object['Fn::ImportValue']}`;
  return object['Fn::Join'] ? object['Fn::Join'][1].join(object['Fn::Join'][0]) : object;
}
