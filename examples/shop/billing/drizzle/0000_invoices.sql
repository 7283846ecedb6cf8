CREATE TABLE "invoices" (
	"order_id" text NOT NULL,
	"cents" integer NOT NULL
);
