/** The maintain function. An event may have its process killed at any statement. */
import type { AdminEngine } from '../../../shared/engines/common/admin.ts';
import { maintainFor } from '../../../shared/lambda/functions/maintain.ts';
import { engine } from './engine.ts';
import { dieAsTold } from './statements.ts';

async function load(): Promise<AdminEngine> {
  if (engine.name === 'postgres') {
    return (await import('../../../shared/engines/postgres/admin.ts')).postgresAdmin;
  }
  return (await import('../../../shared/engines/sqlserver/admin.ts')).sqlServerAdmin;
}

const maintain = maintainFor(await load())();

export const handler: typeof maintain = async (event, context) => {
  dieAsTold(event);
  return await maintain({}, context);
};
