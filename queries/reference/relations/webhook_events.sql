-- The reference table, with the names that a mapping gives its own.
SELECT t.id, t.event_id, t.provider, t.type, t.provider_ref, t.signature_ok AS is_verified, t.received_at, t.received_at AS received_at_raw,
  t.applied_at, t.applied_at AS applied_at_raw,
  -- Columns that a service may add.
  substring(to_jsonb(t) ->> 'captured_minor' FROM '^[0-9]{1,18}$')::bigint AS captured_minor, to_jsonb(t) ->> 'currency' AS currency
FROM webhook_events t
