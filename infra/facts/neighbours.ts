/** Compares a `Relaybox` with the others of its app, in any stack or stage. */
import { Stage, Token } from 'aws-cdk-lib';
import type * as lambda from 'aws-cdk-lib/aws-lambda';
import type { IConstruct } from 'constructs';
import type { TableNames } from '../../shared/core/tables.ts';
import { postgresNames } from '../../shared/engines/postgres/names.ts';
import { sqlServerNames } from '../../shared/engines/sqlserver/names.ts';
import type { DeploymentFacts, LaneFacts, OwnerFacts, SharedLanesFacts } from '../checks/facts.ts';
import { Engine } from '../constructs/database/engine.ts';
import { variablesOf } from '../constructs/environment.ts';
import type { RelayboxProps } from '../constructs/relaybox-props.ts';
import { loadOf, type Parts } from './parts.ts';
import { Keys } from './server.ts';
import { Templates } from './template.ts';

/** One construct of the app. */
export interface Neighbour {
  readonly relaybox: Parts;
  readonly props: RelayboxProps;
}

const apps = new WeakMap<IConstruct, Neighbour[]>();
const validated = new WeakSet<IConstruct>();

/** Makes a construct known to the others of its app. */
export function joinApp(own: Neighbour): void {
  const { root } = own.relaybox.node;
  apps.set(root, [...(apps.get(root) ?? []), own]);
}

/** From now on, other stages may resolve this construct's values. */
export function markValidated(relaybox: IConstruct): void {
  validated.add(relaybox);
}

/** The app's other constructs. `templates` is undefined for one whose stage may still change. */
function neighboursOf(
  templates: Templates,
  own: IConstruct,
): (Neighbour & { readonly templates: Templates | undefined })[] {
  const { root } = own.node;
  const present = new Set(root.node.findAll());
  const others = (apps.get(root) ?? []).filter(({ relaybox }) => relaybox !== own && present.has(relaybox));
  return others.map((other) => {
    if (Stage.of(other.relaybox) === Stage.of(own)) return { ...other, templates };
    return { ...other, templates: validated.has(other.relaybox) ? new Templates(other.relaybox) : undefined };
  });
}

export function ownerOf({ relaybox, props }: Neighbour): OwnerFacts {
  return { id: relaybox.node.path, source: shown(props.source), serviceName: shown(relaybox.serviceName) };
}

/** Those that connect to the same server. A later stage cannot be read yet, so it reports the sum in its own turn. */
export function serverNeighbours(templates: Templates, own: Parts): DeploymentFacts['serverNeighbours'] {
  const keys = new Keys(own.network, templates);
  const endpoint = keys.endpoint();
  return neighboursOf(templates, own).flatMap(({ relaybox, templates: theirs }) => {
    const otherKeys = new Keys(relaybox.network, theirs);
    if (theirs === undefined || otherKeys.endpoint() !== endpoint) return [];
    return {
      id: relaybox.node.path,
      certain: keys.isCertain(endpoint, otherKeys),
      ...loadOf(theirs, relaybox),
    };
  });
}

/** The lanes that other deployments serve in the same tables. A name that is not set matches any other. */
export function sharedLanes(templates: Templates, own: Neighbour): SharedLanesFacts[] {
  const keys = new Keys(own.relaybox.network, templates);
  return neighboursOf(templates, own.relaybox).flatMap((other) => {
    const otherKeys = new Keys(other.relaybox.network, other.templates);
    const servers = otherKeys.servers().filter((server) => keys.servers().includes(server));
    if (servers.length === 0) return [];
    const matches = (mine: string, theirs: string): boolean =>
      !mine || !theirs || keys.of(mine) === otherKeys.of(theirs);
    const sameSource = matches(own.props.source, other.props.source);
    if (sameSource && matches(own.relaybox.serviceName, other.relaybox.serviceName)) return [];
    const theirs = lanesOf(other, otherKeys);
    const shared = [...lanesOf(own, keys)].filter(([key]) => theirs.has(key));
    if (shared.length === 0) return [];
    const isCertain = (key: string): boolean => keys.isCertain(key, otherKeys);
    const certain = servers.some(isCertain) && shared.some(([key]) => isCertain(key));
    return { other: ownerOf(other), lanes: shared.map(([, lane]) => lane), certain };
  });
}

/** Each lane that the construct serves, by a key that includes its table. */
function lanesOf({ relaybox, props }: Neighbour, keys: Keys): Map<string, LaneFacts> {
  const lanes = new Map<string, LaneFacts>();
  const { databaseName, engine } = props.database;
  const keyOf = (...names: string[]): string =>
    JSON.stringify([databaseName, ...names].map((name) => keys.of(String(name))));
  const database = shown(databaseName);

  const { schema, outboxTable } = tablesOf(relaybox.relay.function, engine);
  for (const destination of Object.keys(props.destinations ?? {}))
    lanes.set(keyOf(schema, outboxTable, destination), { database, schema: shown(schema), destination });
  for (const { function: fn, consumer, messageTypes } of relaybox.handlers) {
    const { schema, inboxTable } = tablesOf(fn, engine);
    for (const messageType of messageTypes) {
      const lane = { database, schema: shown(schema), consumer: shown(consumer), messageType };
      lanes.set(keyOf(schema, inboxTable, consumer, messageType), lane);
    }
  }
  return lanes;
}

/** Read from the function, because the app may have set the variables itself. */
function tablesOf(fn: lambda.Function, engine: Engine): Required<TableNames> {
  const { plain } = engine === Engine.SQLSERVER ? sqlServerNames({}) : postgresNames({});
  const variables = variablesOf(fn);
  return {
    schema: String(variables['RELAYBOX_SCHEMA'] ?? plain.schema),
    outboxTable: String(variables['RELAYBOX_OUTBOX_TABLE'] ?? plain.outboxTable),
    inboxTable: String(variables['RELAYBOX_INBOX_TABLE'] ?? plain.inboxTable),
  };
}

/** A token in a warning would be resolved in the wrong stack. */
function shown(name: string): string {
  return Token.isUnresolved(name) ? '<set at deployment>' : name;
}
