import type { Declaration, Stack } from './stacks.ts';

/** Lambda itself sets `TZ` to `:UTC`. */
const UTC = /^:?(Etc\/)?(UTC|GMT)$/i;

/**
 * True if the app sets a zone other than UTC, on a function or in a database's parameter group.
 *
 * The functions and the embedded server run in UTC, as on AWS. They keep the machine's zone in this case, and on a
 * server of the user's own.
 */
export function setsTimeZone(stacks: readonly Stack[]): boolean {
  const zones = stacks.flatMap(({ Resources = {} }) => Object.values(Resources).map(zoneOf));
  return zones.some((zone) => zone && !UTC.test(String(zone)));
}

function zoneOf({ Type, Properties = {} }: Declaration): unknown {
  if (Type === 'AWS::Lambda::Function') return Object(Properties['Environment']).Variables?.TZ;
  if (!/^AWS::RDS::DB(Cluster)?ParameterGroup$/.test(Type)) return undefined;
  const parameters = Object.entries(Properties['Parameters'] ?? {});
  return parameters.find(([name]) => name.toLowerCase() === 'timezone')?.[1];
}
