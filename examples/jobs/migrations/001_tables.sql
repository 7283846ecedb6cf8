-- The status is open, pending, declined or paid.
CREATE TABLE invoices (id text PRIMARY KEY, status text NOT NULL DEFAULT 'open');
CREATE TABLE reminders (invoice_id text NOT NULL);
