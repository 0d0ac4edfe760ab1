-- What decides how an operation without a charge may end: the order's other payments, and the declaration `fenced_send`.
-- $1 unstuck.target.
-- tenant: ($1).tenant
WITH its AS MATERIALIZED (
  SELECT ($1).scope AS scope, ($1).key AS key, ($1).order_id AS order_id, ($1).amount AS amount, ($1).currency AS currency
),
{other_attempts}
SELECT jsonb_build_object(
  'is_fenced', {has fenced},
  'version', (SELECT v.version FROM purchase_version v),
  'open_payment', (SELECT min(a.id) FROM other_attempts a WHERE a.is_open),
  'others_changed_at', (SELECT max(a.changed_at) FROM other_attempts a),
  'others', (SELECT coalesce(jsonb_agg(jsonb_build_object('id', a.id, 'ref', a.provider_ref, 'is_paid', a.is_paid)), '[]'::jsonb) FROM other_attempts a),
  'is_covered', {has payments.once} AND EXISTS (SELECT 1 FROM other_attempts a WHERE a.is_paid) AND (
    SELECT coalesce(sum(a.amount), 0) FROM other_attempts a WHERE a.is_paid AND (upper(a.currency) = i.currency) IS NOT FALSE
  ) >= coalesce(
-- if orders.total
    (SELECT {total of o in i.currency} FROM attempted_order o),
-- end
    i.amount, 0))
FROM its i
