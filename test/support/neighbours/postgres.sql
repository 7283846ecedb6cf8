-- What an application keeps in its database. Relaybox must take no notice of any of it.
CREATE SCHEMA crm;
CREATE DOMAIN crm.cents AS bigint DEFAULT 0 CHECK (VALUE >= 0);
CREATE TYPE crm.stage AS ENUM ('lead', 'won');

CREATE TABLE public.deals (
  id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  title varchar(80),
  stage crm.stage DEFAULT 'lead',
  price crm.cents,
  held boolean,
  dropped int DEFAULT 1
);
ALTER TABLE public.deals DROP COLUMN dropped;
CREATE INDEX deals_open ON public.deals (lower(title)) WHERE stage = 'lead' AND NOT held;
ALTER TABLE public.deals ENABLE ROW LEVEL SECURITY;
CREATE POLICY own_deals ON public.deals AS RESTRICTIVE USING (title = current_setting('crm.tenant'));

CREATE VIEW crm.won AS SELECT id, price FROM public.deals WHERE stage = 'won';
CREATE MATERIALIZED VIEW crm.totals AS SELECT count(*) FROM crm.won WITH NO DATA;
CREATE FUNCTION crm.count_deals() RETURNS bigint RETURN (SELECT count(*) FROM public.deals);
CREATE FUNCTION crm.refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'Deals are kept'; END $$;
CREATE TRIGGER keep BEFORE DELETE ON public.deals FOR EACH ROW EXECUTE FUNCTION crm.refuse();

-- Relaybox's names, with other meanings. The bounds of this partition are not times.
CREATE UNLOGGED TABLE crm.outbox_messages (id int, state char(4));
CREATE VIEW crm.inbox_messages AS SELECT 1 / (count(*) - count(*)) AS sequence FROM crm.outbox_messages;
CREATE SEQUENCE crm.outbox_messages_relaybox_seq INCREMENT -1 CACHE 10;
CREATE FUNCTION crm.relaybox_add(int) RETURNS int RETURN $1;
CREATE TABLE crm.outbox_messages_archive (created_at_utc varchar(8)) PARTITION BY RANGE (created_at_utc);
CREATE TABLE crm.early PARTITION OF crm.outbox_messages_archive FOR VALUES FROM ('a') TO ('m');
-- An index on the parent alone is invalid, like one whose build was interrupted.
CREATE INDEX unfinished ON ONLY crm.outbox_messages_archive (created_at_utc);

-- Only a superuser can read this schema.
CREATE SCHEMA payroll;
CREATE TABLE payroll.inbox_keys (sequence serial);
REVOKE ALL ON payroll.inbox_keys FROM CURRENT_USER;
REVOKE ALL ON SCHEMA payroll FROM CURRENT_USER;
