-- The indexes that the queries need, each below a comment with its purpose. None blocks writes
-- while it is built. Run this file with psql, outside a transaction. `unstuck doctor` lists the
-- missing ones.
-- Partial indexes use the immutable created_at, because an index on the lease or on updated_at
-- would prevent HOT updates on the busiest table.

-- used by get_pulse and get_stuck in every poll, which otherwise scan the whole table
CREATE INDEX CONCURRENTLY ix_keys_processing ON idempotency_keys (created_at) WHERE status = 'processing';

-- used by get_find to find a key without its scope
CREATE INDEX CONCURRENTLY ix_keys_key ON idempotency_keys (key);

-- used by get_find for an order without a payment, and by rule I9 to list an order's keys
CREATE INDEX CONCURRENTLY ix_keys_order ON idempotency_keys (order_id);

-- used by get_find for a provider id, when marking a payment as paid, and by rule I12
CREATE INDEX CONCURRENTLY ix_keys_provider_ref ON idempotency_keys (provider_ref) WHERE provider_ref IS NOT NULL;

-- used by rules I3 and I9 to read recent records; a BRIN index stays under a megabyte
CREATE INDEX CONCURRENTLY ix_keys_created ON idempotency_keys USING brin (created_at) WITH (pages_per_range = 16, autosummarize = on);

-- used by rule I2; it contains only the violations
CREATE INDEX CONCURRENTLY ix_keys_done_unanswered ON idempotency_keys (created_at) WHERE status = 'done' AND (response_code IS NULL OR response_body IS NULL OR response_body = 'null'::jsonb);

-- used by get_pulse, get_unknown and get_providers in every poll
CREATE INDEX CONCURRENTLY ix_payments_open ON payments (created_at) WHERE status IN ('created', 'pending', 'unknown');

-- prevents a second succeeded payment of one order; it can only be built once rule I1 has no violations
CREATE UNIQUE INDEX CONCURRENTLY uq_payment_order_succeeded ON payments (order_id) WHERE status = 'succeeded';

-- used on every screen to join a record with its payments
CREATE INDEX CONCURRENTLY ix_payments_scope_key ON payments (scope, key);

-- used by get_find for a key whose record is missing
CREATE INDEX CONCURRENTLY ix_payments_key ON payments (key);

-- used by get_record, get_timeline, get_find and rules I1 and I9 to find the other payments of an order
CREATE INDEX CONCURRENTLY ix_payments_order ON payments (order_id);

-- used by get_record, when marking a payment as paid, and by rules I4 and I12 to find payments by provider id
CREATE INDEX CONCURRENTLY ix_payments_provider_ref ON payments (provider_ref) WHERE provider_ref IS NOT NULL;

-- used by get_find for a customer
CREATE INDEX CONCURRENTLY ix_payments_customer ON payments (customer_id, created_at) WHERE customer_id IS NOT NULL;

-- used by rules I1, I3, I4, I5 and I10 to read recently changed payments; every update changes the status, so no HOT update is lost
CREATE INDEX CONCURRENTLY ix_payments_updated ON payments USING brin (updated_at) WITH (pages_per_range = 16, autosummarize = on);

-- used by full audits of rules I5 and I9 to stop at the retention period and the retry window
CREATE INDEX CONCURRENTLY ix_payments_created ON payments USING brin (created_at) WITH (pages_per_range = 16, autosummarize = on);

-- used by get_rates_start to find its first row, and by rules I8 and I9 to read recent requests
CREATE INDEX CONCURRENTLY ix_requests_at ON api_requests (at);

-- used by get_offenders to skip the successful responses
CREATE INDEX CONCURRENTLY ix_requests_refused ON api_requests (at) WHERE status IN (409, 422);

-- used by the timeline, and to find the first use of a key even if its record was created again
CREATE INDEX CONCURRENTLY ix_requests_scope_key ON api_requests (scope, key, at);

-- used by the timeline for requests without a key, such as a checkout
CREATE INDEX CONCURRENTLY ix_requests_keyless ON api_requests (order_id) WHERE key IS NULL AND order_id IS NOT NULL;

-- used by get_providers and rule I7 to read recent calls
CREATE INDEX CONCURRENTLY ix_calls_at ON provider_calls (at);

-- used by the timeline, and to find when a record's charge may last have been sent
CREATE INDEX CONCURRENTLY ix_calls_scope_key ON provider_calls (scope, key, at);

-- used by get_find for a provider id that no payment stores
CREATE INDEX CONCURRENTLY ix_calls_provider_ref ON provider_calls (provider_ref) WHERE provider_ref IS NOT NULL;

-- used to find who took a lease and when, and by rule I7
CREATE INDEX CONCURRENTLY ix_attempts_scope_key ON payment_attempts (scope, key, attempt);

-- used by rules I3 and I7 to read recent attempts
CREATE INDEX CONCURRENTLY ix_attempts_started ON payment_attempts (started_at);

-- used by the timeline and rule I6 to read one payment's history
CREATE INDEX CONCURRENTLY ix_transitions_payment ON payment_transitions (payment_id, id);

-- used by rule I6 to read recent transitions
CREATE INDEX CONCURRENTLY ix_transitions_at ON payment_transitions (at);

-- used by get_pulse and rule I10 to find unpublished events
CREATE INDEX CONCURRENTLY ix_outbox_waiting ON outbox (created_at) WHERE published_at IS NULL;

-- used by rule I10 to find a payment's event
CREATE INDEX CONCURRENTLY ix_outbox_payment ON outbox (payment_id);

-- used by get_pulse to find webhooks that are not applied yet
CREATE INDEX CONCURRENTLY ix_webhooks_waiting ON webhook_events (received_at) WHERE applied_at IS NULL;

-- used by get_pulse and rule I11 to find other deliveries of an event
CREATE INDEX CONCURRENTLY ix_webhooks_event ON webhook_events (event_id);

-- used by the timeline
CREATE INDEX CONCURRENTLY ix_webhooks_ref ON webhook_events (provider_ref) WHERE provider_ref IS NOT NULL;

-- used by rule I11 to read recently applied events
CREATE INDEX CONCURRENTLY ix_webhooks_applied ON webhook_events (applied_at) WHERE applied_at IS NOT NULL;

-- used by rule I13, which only sagas with an unfinished step can violate
CREATE INDEX CONCURRENTLY ix_sagas_open ON saga_steps (updated_at) WHERE status <> 'done';

-- used by the timeline for the steps of a checkout
CREATE INDEX CONCURRENTLY ix_sagas_order ON saga_steps (order_id) WHERE order_id IS NOT NULL;

-- used by the timeline and rule I12
CREATE INDEX CONCURRENTLY ix_settlement_ref ON settlement_lines (provider_ref);

-- used by rule I12 to read recently imported lines
CREATE INDEX CONCURRENTLY ix_settlement_imported ON settlement_lines (imported_at);

-- used by get_recoverer to find the last run
CREATE INDEX CONCURRENTLY ix_events_kind_at ON service_events (kind, at);

-- used by get_changes
CREATE INDEX CONCURRENTLY ix_events_at ON service_events (at);
