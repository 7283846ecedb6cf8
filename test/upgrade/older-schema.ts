import { schemaVersion } from '../../shared/engines/postgres/schema/migration-files.ts';
import { recordedIn, releases } from '../releases/releases.ts';

/** The newest release from which an upgrade has steps to run. A new migration makes that the last release. */
export const lastWithOlderSchema = releases.findLast(
  (release) => recordedIn(release, 'migrations/postgres').length < schemaVersion,
);

/** The newest release whose requests the routines no longer serve. */
export const lastRefused = releases.find(({ version }) => version === '0.19.0');
