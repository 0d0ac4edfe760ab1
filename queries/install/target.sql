-- The subject of an action: a record, a payment or both, in their current state. Only
-- `service_target` fills it from the service's tables.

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
      attempt         bigint,        -- -1 if the schema does not count attempts
      locked_by       text,
      locked_until    timestamptz,
      first_use       timestamptz,   -- the earliest moment the key may have reached the provider
      last_attempt    timestamptz,   -- the latest time a charge may have been sent; NULL if the rows do not show it
      version         text,
      payment_id      text,          -- NULL if there is no payment, or the plan's payment does not have this key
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
      worker_life_s   bigint,        -- how long a worker may keep running after its lease expires
      workers_gone_at timestamptz,
      content_version text,          -- the version without row versions, as decisions from before schema version 3 store it
      live_in_staging boolean        -- whether live charges count outside production
    );
  END IF;
  -- Since version 6. The tenant is NULL unless it is part of the payments' primary key.
  IF NOT EXISTS (SELECT 1 FROM pg_catalog.pg_attribute a WHERE a.attrelid = 'unstuck.target'::pg_catalog.regclass AND a.attname = 'tenant') THEN
    ALTER TYPE unstuck.target ADD ATTRIBUTE tenant text;
  END IF;
  -- Since version 10. It is true if the payment's last change is known only by its date.
  IF NOT EXISTS (SELECT 1 FROM pg_catalog.pg_attribute a WHERE a.attrelid = 'unstuck.target'::pg_catalog.regclass AND a.attname = 'is_dated_by_day') THEN
    ALTER TYPE unstuck.target ADD ATTRIBUTE is_dated_by_day boolean;
  END IF;
END
$target$;
