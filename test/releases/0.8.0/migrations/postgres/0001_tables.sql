-- The outbox and the inbox keep the layout of the .NET package LowCodeHub.InboxOutbox. Our extra columns are nullable
-- or have defaults, so its services can keep inserting. No statement here rewrites a table.
-- Keep one column per line: expected-schema.ts reads these files.

-- step: tables
CREATE TABLE IF NOT EXISTS {{outbox}} (
  id                   uuid         PRIMARY KEY,
  destination          varchar(300) NOT NULL,
  message_type         varchar(200) NOT NULL,
  payload              text         NOT NULL,
  headers              jsonb        NULL,
  correlation_id       varchar(200) NULL,
  created_at_utc       timestamptz  NOT NULL,
  next_attempt_at_utc  timestamptz  NULL,
  retry_count          integer      NOT NULL DEFAULT 0,
  max_retries          integer      NOT NULL DEFAULT 5,
  state                integer      NOT NULL DEFAULT 0,
  locked_until_utc     timestamptz  NULL,
  processed_at_utc     timestamptz  NULL,
  last_error           text         NULL
);

CREATE TABLE IF NOT EXISTS {{inbox}} (
  id                   uuid         PRIMARY KEY,
  source               varchar(200) NOT NULL,
  external_message_id  varchar(300) NOT NULL,
  message_type         varchar(200) NOT NULL,
  payload              text         NOT NULL,
  headers              jsonb        NULL,
  correlation_id       varchar(200) NULL,
  created_at_utc       timestamptz  NOT NULL,
  next_attempt_at_utc  timestamptz  NULL,
  retry_count          integer      NOT NULL DEFAULT 0,
  max_retries          integer      NOT NULL DEFAULT 5,
  state                integer      NOT NULL DEFAULT 0,
  locked_until_utc     timestamptz  NULL,
  processed_at_utc     timestamptz  NULL,
  last_error           text         NULL
);

-- step: columns
-- A constant default is kept in the catalog, so none of these rewrites the table (PostgreSQL 11 and later).
ALTER TABLE {{outbox}}
  ADD COLUMN IF NOT EXISTS partition_key varchar(200) NULL,
  ADD COLUMN IF NOT EXISTS sequence      bigint       NULL,
  ADD COLUMN IF NOT EXISTS parked        boolean      NOT NULL DEFAULT false,
  ADD COLUMN IF NOT EXISTS blocks_key    boolean      NOT NULL DEFAULT false;

ALTER TABLE {{inbox}}
  ADD COLUMN IF NOT EXISTS consumer      varchar(200) NOT NULL DEFAULT '',
  ADD COLUMN IF NOT EXISTS partition_key varchar(200) NULL,
  ADD COLUMN IF NOT EXISTS sequence      bigint       NULL,
  ADD COLUMN IF NOT EXISTS lock_token    uuid         NULL,
  -- Consecutive lost leases. After one, the row is claimed alone. It can end Failed only by losing another alone.
  ADD COLUMN IF NOT EXISTS lost_leases   integer      NOT NULL DEFAULT 0,
  -- The last five failed attempts, newest first: [{ attempt, at, reason, stack }].
  ADD COLUMN IF NOT EXISTS attempts      jsonb        NULL,
  -- The handler's last attempt, set while onFailed has yet to commit. On a Failed row: onFailed never did.
  ADD COLUMN IF NOT EXISTS final_attempt integer      NULL,
  -- Marks a Failed message that blocks its key. A requeue or a discard clears it.
  ADD COLUMN IF NOT EXISTS blocks_key    boolean      NOT NULL DEFAULT false;

-- Free space keeps a claim's update on its page (heap-only), so it touches no index.
ALTER TABLE {{outbox}} SET (fillfactor = 50, autovacuum_vacuum_scale_factor = 0.02, autovacuum_vacuum_cost_delay = 0);
ALTER TABLE {{inbox}}  SET (fillfactor = 50, autovacuum_vacuum_scale_factor = 0.02, autovacuum_vacuum_cost_delay = 0);

-- step: small tables
-- The lease on each bucket of each destination. Every later write checks the token.
CREATE TABLE IF NOT EXISTS {{schema}}.outbox_leases (
  destination       varchar(300) NOT NULL,
  bucket            smallint     NOT NULL,
  lock_token        uuid         NULL,
  locked_until_utc  timestamptz  NOT NULL DEFAULT '-infinity',
  -- The bucket has no ready row below this sequence number, so reads start here.
  floor             bigint       NOT NULL DEFAULT -9223372036854775807,
  PRIMARY KEY (destination, bucket)
) WITH (fillfactor = 50);

-- A destination's breaker and its pause. They are separate, so that a successful send cannot undo a pause.
CREATE TABLE IF NOT EXISTS {{schema}}.outbox_lanes (
  destination        varchar(300) PRIMARY KEY,
  failures           integer      NOT NULL DEFAULT 0,
  unavailable_until_utc     timestamptz  NULL,
  last_error         text         NULL,
  unavailable_since_utc      timestamptz  NULL,
  tried              uuid[]       NOT NULL DEFAULT '{}',
  probe_token        uuid         NULL,
  probe_until_utc    timestamptz  NULL,
  -- Until then, a relay that knows this destination counts as running.
  served_until_utc   timestamptz  NULL,
  paused_at_utc      timestamptz  NULL,
  paused_until_utc   timestamptz  NULL,
  paused_by          text         NULL,
  paused_reason      text         NULL
) WITH (fillfactor = 50);

-- One row per key that has an unfinished (or, under `block`, a Failed) inbox message, across message types.
-- The row is the key's lease. It also names the key's head, so that waiting and blocked keys cost a claim nothing.
CREATE TABLE IF NOT EXISTS {{schema}}.inbox_keys (
  consumer             varchar(200) NOT NULL,
  source               varchar(200) NOT NULL,
  partition_key        varchar(200) NOT NULL,
  head_sequence        bigint       NOT NULL,
  head_type            varchar(200) NOT NULL,
  next_attempt_at_utc  timestamptz  NULL,
  blocked              boolean      NOT NULL DEFAULT false,
  lock_token           uuid         NULL,
  locked_until_utc     timestamptz  NOT NULL DEFAULT '-infinity',
  PRIMARY KEY (consumer, source, partition_key)
) WITH (fillfactor = 50);

-- A consumer's message type: its pause, its breaker, and what its handler last asked for.
CREATE TABLE IF NOT EXISTS {{schema}}.inbox_lanes (
  consumer           varchar(200) NOT NULL,
  message_type       varchar(200) NOT NULL,
  paused_at_utc      timestamptz  NULL,
  paused_until_utc   timestamptz  NULL,
  paused_by          text         NULL,
  paused_reason      text         NULL,
  -- When a handler last asked for work. A type with due rows and no recent claim has no handler.
  last_claim_at_utc  timestamptz  NULL,
  -- The deployed handler's onFailedKey, and when it last changed.
  blocks_keys           boolean     NULL,
  blocks_keys_since_utc timestamptz NULL,
  -- The breaker. The type is unavailable while unavailable_until_utc, the time of its next probe, is set.
  failures              integer     NOT NULL DEFAULT 0,
  unavailable_since_utc timestamptz NULL,
  unavailable_until_utc timestamptz NULL,
  last_error            text        NULL,
  PRIMARY KEY (consumer, message_type)
) WITH (fillfactor = 50);

-- What an `sqsConsumer` has handled: a digest of the length-prefixed consumer, source and message id.
CREATE TABLE IF NOT EXISTS {{schema}}.inbox_receipts (
  digest            bytea        PRIMARY KEY,
  -- A digest of the type and the payload, which reveals a reused or forged id.
  content_digest    bytea        NULL,
  received_at_utc   timestamptz  NOT NULL DEFAULT clock_timestamp()
);

-- Each worker's last successful cycle, for `relaybox health`.
CREATE TABLE IF NOT EXISTS {{schema}}.relaybox_workers (
  worker              varchar(200) PRIMARY KEY,
  last_cycle_at_utc   timestamptz  NOT NULL
) WITH (fillfactor = 50);

-- step: vacuum
-- These tables churn as fast as the big ones, and every claim reads past their dead rows.
ALTER TABLE {{schema}}.outbox_leases SET (autovacuum_vacuum_scale_factor = 0.02, autovacuum_vacuum_cost_delay = 0);
ALTER TABLE {{schema}}.outbox_lanes SET (autovacuum_vacuum_scale_factor = 0.02, autovacuum_vacuum_cost_delay = 0);
ALTER TABLE {{schema}}.inbox_keys SET (autovacuum_vacuum_scale_factor = 0.02, autovacuum_vacuum_cost_delay = 0);
ALTER TABLE {{schema}}.inbox_lanes SET (autovacuum_vacuum_scale_factor = 0.02, autovacuum_vacuum_cost_delay = 0);
ALTER TABLE {{schema}}.inbox_receipts SET (autovacuum_vacuum_scale_factor = 0.02, autovacuum_vacuum_cost_delay = 0);
ALTER TABLE {{schema}}.relaybox_workers SET (autovacuum_vacuum_scale_factor = 0.02, autovacuum_vacuum_cost_delay = 0);

-- step: archive
-- Where `afterSuccess: 'archive'` moves published rows.
CREATE TABLE IF NOT EXISTS {{outbox_archive}} (LIKE {{outbox}} INCLUDING DEFAULTS);

-- step: transaction guard
-- Lets the server refuse an `outbox.add` outside a transaction. See `guardColumn` in producer.ts.
DO $relaybox$ BEGIN
  CREATE DOMAIN {{schema}}.relaybox_in_transaction AS boolean CONSTRAINT relaybox_add_needs_begin
    CHECK (pg_catalog.statement_timestamp() <> pg_catalog.transaction_timestamp());
EXCEPTION WHEN duplicate_object THEN NULL;
END $relaybox$;
