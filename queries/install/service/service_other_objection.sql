-- The same as service_objection, for a charge that service_holders has found in no other row.
-- reads: no holders
{objection}
