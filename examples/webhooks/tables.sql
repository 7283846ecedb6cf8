CREATE TABLE endpoints (id text PRIMARY KEY, customer_id text NOT NULL, url text NOT NULL);
CREATE INDEX ON endpoints (customer_id);
CREATE TABLE undelivered (id text PRIMARY KEY, endpoint_id text NOT NULL, body text NOT NULL);
