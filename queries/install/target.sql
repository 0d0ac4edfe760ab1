-- What an action is about: a record, a payment or both, as they are now. Only `service_target` reads the service's tables into it.

DO $target$
BEGIN
  IF pg_catalog.to_regtype('unstuck.target') IS NULL THEN
    CREATE TYPE unstuck.target AS (
      scope           text,
      key             text,
      status          text,          -- processing or done
      record_order    text,          -- the order that the record names
      stored_ref      text,          -- the charge that record or payment stores
      provider_key    text,
      attempt         bigint,        -- -1 where the schema counts none
      locked_by       text,
      locked_until    timestamptz,
      first_use       timestamptz,   -- the earliest moment the key may have reached the provider
      last_attempt    timestamptz,   -- the latest at which a charge may have been sent; NULL where the rows do not tell
      version         text,
      payment_id      text,          -- NULL: there is no payment, or the one that the plan names does not carry this key
      order_id        text,
      payment_status  text,
      amount          bigint,        -- minor units
      currency        text,
      provider        text,
      provider_ref    text,          -- the payment's own
      record_state    text,          -- open or done; NULL without a record
      has_payment     boolean,
      payment_last    boolean,       -- the service writes its payment row when it finishes, or keeps none
      has_orders      boolean,
      paid_once       boolean,
      changed_at      timestamptz,
      worker_life_s   bigint,        -- how long a worker may live on after its lease
      workers_gone_at timestamptz,
      content_version text           -- the version without row versions, as decisions from before schema version 3 store it
    );
  END IF;
END
$target$;
