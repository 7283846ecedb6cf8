-- The zone in which the subscription keeps its day of the month.
ALTER TABLE subscriptions ADD COLUMN zone text NOT NULL DEFAULT 'UTC';
