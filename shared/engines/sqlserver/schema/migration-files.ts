/** The migrations, in order. Never change a released file: add a new one. */
export const migrationFiles = [
  '0001_tables.sql',
  '0002_backfill.sql',
  '0003_indexes.sql',
  '0004_upgrade.sql',
  '0005_routines.sql',
  '0006_limits.sql',
  '0007_routine_locks.sql',
  '0008_replay_erase.sql',
  '0009_implicit_transactions.sql',
  '0010_owners.sql',
  '0011_jobs.sql',
  '0012_traffic.sql',
  '0013_one_type.sql',
  '0014_job_keys.sql',
  '0015_routine_files.sql',
  '0016_lasting_schedules.sql',
  '0017_request_versions.sql',
  '0018_tenants.sql',
] as const;

/** The schema version that this build works with. */
export const schemaVersion: number = migrationFiles.length;
