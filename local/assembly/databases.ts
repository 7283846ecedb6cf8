/** Finds the databases that an app's functions use on AWS. */
import { givenPlanHints } from '../../shared/core/variables.ts';
import type { AppDatabase, Service } from '../database/database.ts';
import { variablesOf } from './functions.ts';
import { loginsOf } from './logins.ts';
import type { Resource } from './resolver.ts';

/** What a function's variables say about its database. */
interface Client {
  readonly functionName: string;
  readonly stack: string;
  /** Only Relaybox's workers, handlers and consumers have one. */
  readonly source: string | undefined;
  readonly serviceName: string | undefined;
  readonly schema: string | undefined;
  readonly outboxTable: string | undefined;
  readonly inboxTable: string | undefined;
  readonly planHints: Service['planHints'];
  readonly server: string | undefined;
  readonly database: string | undefined;
}

type Worker = Client & { readonly source: string; readonly server: string; readonly database: string };

/** One for each distinct server and database name, and at least one. Each function belongs to exactly one. */
export function databasesOf(resources: readonly Resource[]): AppDatabase[] {
  const functions = resources.filter(({ type }) => type === 'AWS::Lambda::Function');
  const clients = functions.map((resource) => clientOf(resource, resources));
  const groups = groupsOf(clients.filter(isWorker));
  if (groups.length === 0) return [{ name: 'app', services: [], functions: [] }];
  return groups.map((workers) => {
    const names = clients
      .filter((client) => closestGroup(client, groups) === workers)
      .map(({ functionName }) => functionName);
    const own = functions.filter(({ name }) => names.includes(name));
    return {
      name: workers[0]?.database ?? '',
      services: servicesOf(workers),
      functions: names,
      logins: loginsOf(own, resources),
    };
  });
}

function isWorker(client: Client): client is Worker {
  return client.source !== undefined && client.server !== undefined && client.database !== undefined;
}

function clientOf(resource: Resource, resources: readonly Resource[]): Client {
  const { name, stack } = resource;
  const env = variablesOf(resource);
  // This is not always JSON: a port that only AWS knows has become a bare name.
  const field = (key: string): string | undefined =>
    new RegExp(`"${key}"\\s*:\\s*"?([^",}]*)`).exec(env['RELAYBOX_DATABASE'] ?? '')?.[1];
  const host = field('host');
  return {
    functionName: name,
    stack: stack.name,
    source: env['RELAYBOX_SOURCE'],
    serviceName: env['RELAYBOX_SERVICE_NAME'] ?? env['POWERTOOLS_SERVICE_NAME'],
    schema: env['RELAYBOX_SCHEMA'],
    outboxTable: env['RELAYBOX_OUTBOX_TABLE'],
    inboxTable: env['RELAYBOX_INBOX_TABLE'],
    planHints: givenPlanHints(env),
    server: host && (rdsServer(host, resources) ?? `${host.toLowerCase()}:${field('port')}`),
    database: field('database') ?? URL.parse(env['RELAYBOX_DATABASE_URL'] ?? '')?.pathname.slice(1),
  };
}

/** The app's own cluster or instance at this host, or behind it if it is a proxy. */
function rdsServer(host: string, resources: readonly Resource[]): string | undefined {
  const targets = resources.find(
    ({ type, properties }) => type === 'AWS::RDS::DBProxyTargetGroup' && properties['DBProxyName'] === host,
  )?.properties;
  if (targets) return String(targets['DBClusterIdentifiers'] ?? targets['DBInstanceIdentifiers']);
  return resources.find(({ type, name }) => type.startsWith('AWS::RDS::') && name === host)?.name;
}

function groupsOf(workers: readonly Worker[]): Worker[][] {
  let groups: Worker[][] = [];
  for (const worker of workers) {
    const joined = groups.filter((group) => group.some((other) => shareDatabase(worker, other)));
    groups = [...groups.filter((group) => !joined.includes(group)), [...joined.flat(), worker]];
  }
  return groups;
}

/** A migration can bypass the pooler that the other functions of its construct use. */
function shareDatabase(one: Worker, other: Worker): boolean {
  if (one.database !== other.database) return false;
  if (one.server === other.server) return true;
  return one.stack === other.stack && one.source === other.source && one.serviceName === other.serviceName;
}

/** A function that names no database of the app gets the nearest one. */
function closestGroup(client: Client, groups: readonly Worker[][]): Worker[] | undefined {
  const tests: ((worker: Worker) => boolean)[] = [
    ({ server, database }) => server === client.server && database === client.database,
    ({ stack, database }) => stack === client.stack && database === client.database,
    ({ database }) => database === client.database,
    ({ stack }) => stack === client.stack,
  ];
  return tests.flatMap((test) => groups.filter((group) => group.some(test)))[0] ?? groups[0];
}

function servicesOf(workers: readonly Worker[]): AppDatabase['services'] {
  const services = workers.map(({ source, stack, schema, outboxTable, inboxTable, planHints }) => ({
    source,
    stack,
    schema,
    outboxTable,
    inboxTable,
    planHints,
  }));
  // A function with a level of its own is not another service.
  const idOf = (service: Service): string => JSON.stringify({ ...service, planHints: undefined });
  return [...new Map(services.map((service) => [idOf(service), service])).values()];
}
