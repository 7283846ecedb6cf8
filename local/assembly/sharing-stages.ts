/**
 * The laptop has one account and one region, so stages can meet here that stay apart on AWS. They may also share a bus
 * on purpose, as one service in two regions does. So they get only a warning.
 */
import type { App } from '../app.ts';
import type { AppDatabase } from '../database/database.ts';
import { localArn, queueAt } from '../stand-ins/sqs.ts';
import { variablesOf } from './functions.ts';
import { Resolver, type Resource, type Site } from './resolver.ts';
import { type Stack, type Stage, stagesOf } from './stacks.ts';
import { howToRunAlone, labelOf } from './stage-advice.ts';

/** What one stage runs on. */
interface Usage {
  readonly stage: Stage;
  /** Those of its services. */
  readonly sources: readonly string[];
  readonly databases: readonly AppDatabase[];
  /** Such as `the bus shop`. */
  readonly channels: readonly string[];
}

/** A warning for each stage that meets an earlier stage of the same service. */
export function sharingWarnings(stacks: readonly Stack[], site: Site, app: App): string[] {
  const stages = stagesOf(stacks);
  if (stages.length < 2) return [];
  const resources = new Resolver(stacks, site).resources();
  const usages = stages.map((stage): Usage => {
    const own = resources.filter(({ stack }) => stack.stage === stage);
    return {
      stage,
      sources: own.flatMap((each) => variablesOf(each)['RELAYBOX_SOURCE'] ?? []),
      databases: app.databases.filter((database) => own.some((each) => worksOn(each, database))),
      channels: channelsOf(own, site, app),
    };
  });
  return usages.flatMap((later, place) => {
    const warnings = usages.slice(0, place).flatMap((earlier) => warningFor(earlier, later));
    return warnings.slice(0, 1);
  });
}

function warningFor(one: Usage, other: Usage): string[] {
  const isOneService = one.sources.some((source) => other.sources.includes(source));
  if (!isOneService || areTogetherOnAws(one.stage, other.stage)) return [];
  const database = one.databases.find((each) => other.databases.includes(each));
  const channel = one.channels.find((each) => other.channels.includes(each));
  const shared = database ? `the database ${database.name}` : channel;
  if (shared === undefined) return [];
  const what = `WARNING: ${labelOf(one.stage)} and ${labelOf(other.stage)} share ${shared} here, so one can get the other's messages.`;
  return [`${what} ${howToRunAlone(one.stage, other.stage)}`];
}

/** A stage without an `env` can be deployed anywhere. */
function areTogetherOnAws(one: Stage, other: Stage): boolean {
  if (one.account === undefined || one.region === undefined) return false;
  return one.account === other.account && one.region === other.region;
}

/** A function without a source may only have been given the nearest database. */
function worksOn(resource: Resource, { functions }: AppDatabase): boolean {
  return 'RELAYBOX_SOURCE' in variablesOf(resource) && functions.includes(resource.name);
}

function channelsOf(resources: readonly Resource[], { sqsUrl }: Site, app: App): string[] {
  // A variable can hold JSON, so an address ends at a quote or at its backslash.
  const addresses = new Set(JSON.stringify(resources.map(wiringOf)).split(/["\\]/));
  const buses = [...app.buses, 'default'].filter((name) => addresses.has(busArn(name)));
  const topics = app.topics.filter(({ name }) => addresses.has(localArn('sns', name)));
  const queues = app.queues
    .map(({ name }) => queueAt(sqsUrl, name))
    .filter(({ arn, url }) => addresses.has(arn) || addresses.has(url));
  return [
    ...buses.map((name) => `the bus ${name}`),
    ...topics.map(({ name }) => `the topic ${name}`),
    ...queues.map(({ name }) => `the queue ${name}`),
  ];
}

/** The part of a resource that says where messages go or come from. Alarms and policies have none, as they do not run. */
function wiringOf(resource: Resource): unknown {
  const { type, properties } = resource;
  switch (type) {
    case 'AWS::Lambda::Function':
      return variablesOf(resource);
    case 'AWS::Events::Rule':
      return wiringOfRule(properties);
    case 'AWS::SNS::Subscription':
      return String(properties['Endpoint']).startsWith('arn:') ? properties : undefined;
    case 'AWS::Lambda::EventSourceMapping':
    case 'AWS::Scheduler::Schedule':
      return properties;
    default:
      return undefined;
  }
}

function wiringOfRule({ EventBusName = 'default', EventPattern, Targets }: Resource['properties']): unknown {
  if (EventPattern === undefined) return Targets;
  const sources: unknown[] = [Object(EventPattern).source].flat();
  // AWS's own events never happen here.
  if (sources.every((source) => String(source).startsWith('aws.'))) return undefined;
  const bus = String(EventBusName);
  return [bus.startsWith('arn:') ? bus : busArn(bus), Targets];
}

function busArn(name: string): string {
  return localArn('events', `event-bus/${name}`);
}
