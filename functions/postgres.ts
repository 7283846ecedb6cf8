// `#engine` resolves to this file by default. See `imports` in package.json.
export { postgresAdmin as admin } from '../shared/engines/postgres/admin.ts';
export { postgresUpkeep as upkeep } from '../shared/engines/postgres/upkeep.ts';
export { postgres as engine, postgresRelay as relayEngine } from '../shared/lambda/postgres/engine.ts';
