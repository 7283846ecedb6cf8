-- `changed_at` is by the sender's clock. After four declines, the subscription has lapsed.
CREATE TABLE subscriptions (
  id text PRIMARY KEY,
  card text NOT NULL,
  cents integer NOT NULL,
  period_days integer NOT NULL,
  changed_at timestamptz NOT NULL,
  paid_at timestamptz,
  declines integer NOT NULL DEFAULT 0
);
