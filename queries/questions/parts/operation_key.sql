-- After shared_payment_ids.sql: the key of the operation of a row `p`, which has `scope`, `key` and `tenant`.
-- A payment without a record is named by its id, and as `TENANT/ID` where another tenant uses that id too.
-- if payments.tenant
  CASE WHEN p.scope = 'payment' AND p.key IN (SELECT d.id FROM shared_payment_ids d) THEN concat_ws('/', p.tenant, p.key) ELSE left(p.key, 4000) END
-- else
  left(p.key, 4000)
-- end
