-- What readers see of the reference tables: all of them.

GRANT USAGE ON SCHEMA public TO unstuck_reader;
GRANT SELECT ON public.idempotency_keys, public.payments, public.payment_attempts, public.api_requests, public.provider_calls,
  public.payment_transitions, public.webhook_events, public.outbox, public.saga_steps, public.settlement_lines, public.service_events
  TO unstuck_reader;
