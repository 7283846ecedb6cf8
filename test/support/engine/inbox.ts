import { engine } from './engine.ts';

/** `postgresInbox` or `sqlServerInbox`, for the engine of this run. */
export const openInbox =
  engine.name === 'postgres'
    ? (await import('../../../shared/engines/postgres/index.ts')).postgresInbox
    : (await import('../../../shared/engines/sqlserver/index.ts')).sqlServerInbox;
