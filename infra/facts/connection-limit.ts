import { Construct } from 'constructs';
import type { Database } from '../constructs/database/database.ts';
import { defaultConnections } from '../constructs/database/database-limits.ts';
import type { Resource, Templates } from './template.ts';

/** PostgreSQL's and SQL Server's names for the limit. */
const LIMITS = ['max_connections', 'user connections'];

const GROUPS = [
  { type: 'RDS::DBParameterGroup', property: 'DBParameterGroupName' },
  { type: 'RDS::DBClusterParameterGroup', property: 'DBClusterParameterGroupName' },
];

/** The estimated limit of a server that the app defines, unless one of its parameter groups may set another. */
export function defaultLimit(templates: Templates, { dependencies: [server] }: Database): number | undefined {
  if (!Construct.isConstruct(server)) return undefined;
  const defined = templates.of(server);
  if (defined === undefined) return undefined;
  const instances = defined.referrers('RDS::DBInstance', 'DBClusterIdentifier');
  return [defined, ...instances].some(maySetLimit) ? undefined : defaultConnections(server);
}

function maySetLimit(server: Resource): boolean {
  return GROUPS.some(({ type, property }) => {
    const name = server.read(property);
    if (name === undefined || (typeof name === 'string' && name.startsWith('default.'))) return false;
    const group = server.find(type, name);
    return group === undefined || LIMITS.some((limit) => group.read('Parameters', limit) !== undefined);
  });
}
