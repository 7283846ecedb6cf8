/** Finds the logins that a deployment creates for the application's functions. */
import * as v from 'valibot';
import { defined } from '../../shared/core/input.ts';
import { runsApplication } from '../../shared/engines/common/grants.ts';
import { LoginEntries, type LoginEntry } from '../../shared/lambda/settings/login-entries.ts';
import type { AppLogin } from '../database/database.ts';
import { secretArn } from '../secrets/values.ts';
import { variablesOf } from './functions.ts';
import type { Resource } from './resolver.ts';

/**
 * @param functions all that use one database, including its migrations
 * @param resources the whole app, which has the secrets
 */
export function loginsOf(functions: readonly Resource[], resources: readonly Resource[]): AppLogin[] {
  return functions.flatMap((migration) => {
    const env = variablesOf(migration);
    // A list that only AWS knows has become a bare name, which is no JSON.
    const entries = v.safeParse(LoginEntries, env['RELAYBOX_LOGINS']);
    if (!entries.success) return [];
    const names = defined({
      schema: env['RELAYBOX_SCHEMA'],
      outboxTable: env['RELAYBOX_OUTBOX_TABLE'],
      inboxTable: env['RELAYBOX_INBOX_TABLE'],
    });
    return entries.output.flatMap((entry) => {
      const { tables, publicTables, roles } = entry;
      const user = entry.user ?? userIn(entry.secretArn, resources);
      if (user === undefined || !entry.for.some(runsApplication)) return [];
      const users = functions.filter((each) => logsInAs(each, entry)).map(({ name }) => name);
      return { user, names, tables, publicTables, roles, functions: users };
    });
  });
}

function logsInAs(fn: Resource, { secretArn: secret, user }: LoginEntry): boolean {
  return variablesOf(fn)['RELAYBOX_DATABASE']?.includes(`"${secret ?? user}"`) === true;
}

/** A reference to a secret is its name, or with `--secrets` its ARN. Undefined unless the app generates that secret. */
function userIn(reference: string | undefined, resources: readonly Resource[]): string | undefined {
  const secret = resources.find(({ name }) => reference === name || reference === secretArn(name));
  const { SecretStringTemplate = '{}' } = Object(secret?.properties['GenerateSecretString']);
  return JSON.parse(SecretStringTemplate).username;
}
