/** Whether the server, and a proxy before it, can accept the functions' logins. */
import { Stack } from 'aws-cdk-lib';
import type { DatabaseFacts } from '../checks/facts.ts';
import type { Parts } from './parts.ts';
import { behind, definitionOfHost } from './server.ts';
import { flatten, type Resource, type Templates } from './template.ts';

export function iamLoginFacts(
  templates: Templates,
  { logins, network }: Parts,
): Pick<DatabaseFacts, 'refusesIam' | 'iamProxy'> {
  const { database } = network;
  const host = definitionOfHost(templates, database.address.host);
  if (host === undefined) return {};
  const usesIam = !('secret' in logins.of('relay'));
  const proxy =
    host.type === 'RDS::DBProxyEndpoint' ? host.find('RDS::DBProxy', host.read('DBProxyName')) : host;
  // Any other proxy checks the token itself, and logs in with a secret.
  if (proxy?.read('DefaultAuthScheme') !== 'IAM_AUTH') return { refusesIam: usesIam && lacksIam(host) };
  const stack = Stack.of(network);
  const migratesByPassword =
    'secret' in logins.of('migrate') && database.migrationAddress.host === database.address.host;
  return {
    refusesIam: usesIam && lacksIam(behind(proxy)),
    iamProxy: {
      onlyIam: usesIam,
      usersWithoutRight: database.usersUnknownToProxy.map((user) => flatten(stack.resolve(user))),
      refusesPasswords: (!usesIam || migratesByPassword) && proxy.list('Auth').length === 0,
    },
  };
}

function lacksIam(host: Resource): boolean {
  // A global cluster has no such setting.
  if (!['RDS::DBCluster', 'RDS::DBInstance'].includes(host.type)) return false;
  const server = behind(host);
  const inImportedCluster =
    server.type === 'RDS::DBInstance' && server.read('DBClusterIdentifier') !== undefined;
  return !inImportedCluster && !server.read('EnableIAMDatabaseAuthentication');
}
