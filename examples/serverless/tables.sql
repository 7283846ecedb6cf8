CREATE SCHEMA shop;
CREATE TABLE shop.orders (id uuid PRIMARY KEY, cents integer NOT NULL);
-- This table allows two invoices per order, so you can check that Relaybox writes only one.
CREATE TABLE shop.invoices (order_id uuid NOT NULL, cents integer NOT NULL);
