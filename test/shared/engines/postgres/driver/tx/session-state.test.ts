import { expect, test } from 'vitest';
import { outlineOf } from '../../../../../../shared/engines/postgres/driver/tx/outline.ts';
import { sessionStateOf } from '../../../../../../shared/engines/postgres/driver/tx/session-state.ts';
import { settingChanges } from '../../../../../../shared/engines/postgres/driver/tx/setting-changes.ts';

function stateOf(text: string, values?: unknown[], hasRole = false) {
  const sql = outlineOf(text);
  return sessionStateOf(sql, settingChanges(sql, values), hasRole);
}

test.each<[string, string, unknown[]?]>([
  ["SET LOCAL app.a = 'a'; SET app.b = 'b'", 'settings'],
  ["SET local.tenant = 'a'", 'settings'],
  ['SET SESSION CHARACTERISTICS AS TRANSACTION READ ONLY', 'settings'],
  ['RESET ALL', 'settings'],
  ['RESET role.name', 'settings'],
  ['DO $$ BEGIN RESET statement_timeout; END $$', 'settings'],
  ['SELECT set_config($1, $2, $3)', 'settings', ['app.tenant', 'a', false]],
  ["SELECT set_config('app.a', ', true)', false), set_config('app.b', '', true)", 'settings'],
  ['SELECT set_config($1, $2, false), $3::text', 'settings', ['DateStyle', 'German', 'ISO']],
  ['SELECT set_config($1, $2, false)', 'settings', ['DateStyle', 'ISO, DMY']],
  ["SELECT set_config('DateStyle', 'ISO' || ', DMY', false)", 'settings'],
  ["SELECT set_config('DateStyle', 'ISO', false), set_config('app.paper', 'ISO', false)", 'settings'],
  ['DO $$ BEGIN SET search_path = acme; END $$', 'settings'],
  ["SELECT 1; do language plpgsql 'begin perform 1; set session app.a to ''a''; end'", 'settings'],
  ['DO $$ BEGIN IF true THEN /* tenant */ SET local.a = 1; END IF; END $$', 'settings'],
  ['DO $$ BEGIN IF false THEN NULL; ELSE SET ROLE acme; END IF; END $$', 'settings'],
  ["DO $$ BEGIN LOOP SET TIME ZONE 'UTC'; EXIT; END LOOP; END $$", 'settings'],
  ["DO $$ BEGIN EXECUTE 'SET ' || setting || ' = 1'; END $$", 'settings'],
  ['SELECT pg_catalog."pg_try_advisory_lock"(1), PG_ADVISORY_LOCK_SHARED(2)', 'locks'],
  ['DO $$ BEGIN PERFORM pg_advisory_lock(1); END $$', 'locks'],
  ['CREATE TEMP TABLE IF NOT EXISTS staging (n int)', 'temporaryTables'],
  ['DO $$ BEGIN CREATE LOCAL TEMPORARY TABLE staging (n int); END $$', 'temporaryTables'],
  ['DECLARE held CURSOR WITH HOLD FOR SELECT 1', 'cursors'],
  ['SELECT 1; LISTEN news', 'listens'],
])('%s leaves %s', (text, state, values) => {
  expect(stateOf(text, values)).toEqual([state]);
});

test.each(['RESET ROLE', 'DO $$ BEGIN RESET ROLE; END $$'])(
  '%s changes only a session that has a role',
  (text) => {
    expect(stateOf(text, [], true)).toEqual(['settings']);
    expect(stateOf(text, [], false)).toEqual([]);
  },
);

// A needless clean-up would pin an RDS Proxy, and cost PgBouncer a server session.
test.each<[string, unknown[]?]>([
  ['SET TRANSACTION READ ONLY; SET /* here */ LOCAL "a.b" = 1; SET CONSTRAINTS ALL DEFERRED'],
  ["SET LOCAL a.b = 'tea set'; UPDATE users SET a = 1"],
  ["SELECT set_config('app.tenant', $1::text, TRUE)", ['a']],
  ['SELECT set_config($1, $2, $3)', ['app.tenant', 'a', true]],
  ['SELECT set_config($1, $2, false)', ['DateStyle', 'ISO']],
  ["SELECT set_config('request.jwt.claims', $1, true)", [Object.create(null)]],
  ['DO $$ BEGIN SET LOCAL app.a = 1; SET CONSTRAINTS ALL DEFERRED; SET TRANSACTION READ ONLY; END $$'],
  ["DO $$ BEGIN UPDATE users SET role = 'a'; ALTER TABLE users SET SCHEMA old; END $$"],
  ["DO $$ BEGIN EXECUTE format('SET LOCAL %s = 1', setting); END $$"],
  ["DO $$ BEGIN EXECUTE 'UPDATE ' || name || ' SET a = 1'; END $$"],
  ["DO $$ BEGIN INSERT INTO notes VALUES ('Set up'); RAISE NOTICE 'set a to 1'; END $$"],
  ['DO $$ BEGIN ALTER TABLE users RESET (fillfactor); UPDATE users SET reset = true; END $$'],
  ['DO $$ BEGIN /* SET app.a = 1; */ END $$'],
  ["INSERT INTO notes VALUES ('DO $$ BEGIN SET a = 1; END $$') ON CONFLICT (id) DO UPDATE SET a = 1"],
  ["SELECT 'pg_advisory_lock(1)', pg_advisory_xact_lock(1)"],
  ['INSERT INTO temp SELECT temp, listen FROM readings'],
])('%s leaves nothing', (text, values) => {
  expect(stateOf(text, values)).toEqual([]);
});
