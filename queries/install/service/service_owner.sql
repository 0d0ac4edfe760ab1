-- The other payment, order or record that an id on a charge belongs to; NULL when there is none.
-- $1 unstuck.target; $2 jsonb: the charge, as a lookup stores it.
WITH around AS (
  SELECT ($1).first_use AS at
)
SELECT coalesce(
  (SELECT 'payment ' || o.id FROM payments o
  WHERE o.id_raw = {($2 ->> 'reference') as payments.id} AND o.id IS DISTINCT FROM ($1).payment_id AND ($1).payment_id IS NOT NULL LIMIT 1),
-- if payments.tenant
  -- Nothing but an id that another tenant uses too ties the charge to this payment.
  (SELECT 'payment ' || o.id || ' of tenant ' || o.tenant FROM payments o
  WHERE o.id_raw = {($2 ->> 'reference') as payments.id} AND o.tenant <> ($1).tenant AND (o.order_id = $2 ->> 'order') IS NOT FALSE
    AND ($2 ->> 'provider_key' = ($1).provider_key OR $2 ->> 'ref' = ($1).stored_ref OR $2 -> 'aliases' ? ($1).stored_ref) IS NOT TRUE
  LIMIT 1),
-- end
  (SELECT 'order ' || o.order_id FROM payments o
  WHERE o.order_id_raw = {($2 ->> 'order') as payments.order_id} AND o.order_id <> ($1).order_id
    AND o.order_id_raw IS DISTINCT FROM {($1).order_id as payments.order_id} LIMIT 1),
  (SELECT 'the key of ' || o.scope || ' ' || o.key
  FROM (
  {keyed_operations}
  ) o
  WHERE ($2 ->> 'provider_key') IS DISTINCT FROM ($1).provider_key AND ($2 ->> 'provider_key') <> ''
    AND o.provider_key = $2 ->> 'provider_key' AND (o.scope, o.key) <> (($1).scope, ($1).key)
    -- A payment and a record that are not linked may be one operation under two names.
    AND ({has payments.record} OR (o.scope = 'payment') = (($1).scope = 'payment'))
  LIMIT 1))
