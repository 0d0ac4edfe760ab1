-- A service that tops up wallets, and keeps a double-entry ledger. Its triggers run with the caller's rights.

CREATE TABLE accounts (id serial PRIMARY KEY, owner text NOT NULL UNIQUE, cents bigint NOT NULL DEFAULT 0);

CREATE TABLE payments (
  id              bigint PRIMARY KEY,
  customer        text NOT NULL REFERENCES accounts (owner),
  idempotency_key text NOT NULL UNIQUE,
  amount          bigint NOT NULL,
  currency        text NOT NULL,
  status          text NOT NULL CHECK (status IN ('pending', 'succeeded', 'failed')),
  charge_id       text,
  created_at      timestamptz NOT NULL DEFAULT now()
);

CREATE TABLE entries (id serial PRIMARY KEY, payment_id bigint NOT NULL REFERENCES payments);

CREATE TABLE lines (entry_id int NOT NULL REFERENCES entries, account_id int NOT NULL REFERENCES accounts, cents bigint NOT NULL);

CREATE FUNCTION check_balance() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  IF (SELECT sum(cents) FROM lines WHERE entry_id = NEW.entry_id) <> 0 THEN
    RAISE 'entry % does not balance', NEW.entry_id;
  END IF;
  RETURN NULL;
END
$$;

CREATE CONSTRAINT TRIGGER balances AFTER INSERT ON lines DEFERRABLE INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION check_balance();

INSERT INTO accounts (owner) VALUES ('bank');
