CREATE TABLE order_history (
  position bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  customer text NOT NULL,
  order_id text NOT NULL,
  step text NOT NULL
);
