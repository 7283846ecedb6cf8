// `#engine` resolves to this file under the condition `sqlserver`. See `imports` in package.json.
export { sqlServerAdmin as admin } from '../shared/engines/sqlserver/admin.ts';
export { sqlServerUpkeep as upkeep } from '../shared/engines/sqlserver/upkeep.ts';
export { sqlServer as engine, sqlServerRelay as relayEngine } from '../shared/lambda/sqlserver/engine.ts';
