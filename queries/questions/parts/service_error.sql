-- The column `service_error` of a record `k` and a payment `pay`. A finished operation may still hold the error of an earlier attempt.
  CASE WHEN k.is_open OR pay.is_unfinished THEN left(coalesce(nullif(btrim(k.last_error), ''), pay.failure_reason), 200) END AS service_error
