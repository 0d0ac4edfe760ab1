-- Migration to version 3, second half: retries that were stored in `resume_request` and `resume_event` become decisions with the same
-- ids, so a recoverer goes on where it was. The two tables stay as they are, and are no longer written.

DO $migration$
BEGIN
  IF pg_catalog.current_setting('unstuck.installed_version')::integer NOT IN (1, 2) OR pg_catalog.to_regclass('unstuck.resume_request') IS NULL THEN
    RETURN;
  END IF;
  INSERT INTO unstuck.decision (id, at, action, scope, key, payment_id, order_id, amount, currency, version, approval, plan_hash, evidence_id, proof_id,
      operator, session_role, reason, ticket, not_after, intent_id, state, state_at, worker, worker_role, detail, attempt)
    OVERRIDING SYSTEM VALUE
    SELECT q.id, q.at, 'hand_back', q.scope, q.key, q.payment_id,
      -- An order has one open retry from now on. Of several that are open already, the newest carries the order.
      CASE WHEN ended.id IS NOT NULL OR q.not_after < pg_catalog.now()
        OR NOT EXISTS (SELECT 1 FROM unstuck.resume_request n WHERE n.order_id = q.order_id AND n.id > q.id) THEN q.order_id END,
      q.amount, q.currency, q.version, q.approval, q.plan_hash, q.evidence_id, q.proof_id, q.operator, q.session_role, q.reason, q.ticket, q.not_after, q.intent_id,
      CASE WHEN ended.id IS NOT NULL THEN ended.event WHEN q.not_after < pg_catalog.now() THEN 'expired' ELSE coalesce(taken.event, 'open') END,
      CASE WHEN ended.id IS NOT NULL THEN ended.at WHEN q.not_after < pg_catalog.now() THEN q.not_after ELSE coalesce(taken.at, q.at) END,
      coalesce(ended.worker, taken.worker), coalesce(taken.session_role, ended.session_role), ended.detail, q.attempt
    FROM unstuck.resume_request q
    LEFT JOIN unstuck.resume_event taken ON taken.request = q.id AND taken.event = 'taken'
    LEFT JOIN unstuck.resume_event ended ON ended.request = q.id AND ended.event <> 'taken'
    WHERE NOT EXISTS (SELECT 1 FROM unstuck.decision d WHERE d.id = q.id);
  PERFORM pg_catalog.setval(pg_catalog.pg_get_serial_sequence('unstuck.decision', 'id'), pg_catalog.max(d.id)) FROM unstuck.decision d;
END
$migration$;
