-- On Citus: the rows of the distinct operations in `operations`, fetched from the shards. Citus cannot look rows up for each row of another
-- query, and would copy whole tables to the coordinator for it. On one server `near_payments` and the others are the relations themselves.
-- The two entries that end in `_stamped` are the relations with xmin as their row version.
near_idempotency_keys AS MATERIALIZED (
  SELECT k.* FROM operations o JOIN unstuck_idempotency_keys_stamped k ON {idempotency_keys k of o.scope, o.key}
  WHERE {idempotency_keys k in own shard}
),
-- if api_requests
near_api_requests AS MATERIALIZED (
  SELECT r.* FROM operations o JOIN api_requests r ON {api_requests r of o.scope, o.key}
),
-- end
-- if provider_calls
near_provider_calls AS MATERIALIZED (
  SELECT c.* FROM operations o JOIN provider_calls c ON {provider_calls c of o.scope, o.key}
),
-- end
-- if attempts
near_attempts AS MATERIALIZED (
  SELECT a.* FROM operations o JOIN attempts a ON {attempts a of o.scope, o.key}
),
-- end
-- if single, idempotency_keys.leased, not payments.record_key
near_idempotency_keys_by_lease AS MATERIALIZED (
  SELECT k.* FROM idempotency_keys k WHERE k.may_be_open AND k.lease_until > now()
),
-- end
near_payments AS MATERIALIZED (
  SELECT p.* FROM operations o JOIN unstuck_payments_stamped p ON {payments p is o.scope, o.key}
  WHERE {payments p in own shard}
)
