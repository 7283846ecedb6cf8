CREATE TABLE invoices (id text PRIMARY KEY, paid boolean NOT NULL DEFAULT false, reminder_id uuid);
CREATE TABLE reminders (invoice_id text NOT NULL);
