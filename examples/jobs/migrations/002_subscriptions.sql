-- `changed_at` and `started_at` are by the sender's clock. After four declines in a row, the subscription lapses.
CREATE TABLE subscriptions (
  id text PRIMARY KEY,
  active boolean NOT NULL,
  changed_at timestamptz NOT NULL,
  started_at timestamptz NOT NULL,
  declines integer NOT NULL DEFAULT 0
);
