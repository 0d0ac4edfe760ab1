-- On Citus only.

-- A function reaches the workers by logging in there as its owner. The role gets no password here. Where the workers ask the coordinator
-- for one, set it and enter it in pg_dist_authinfo: see docs/databases.md.
ALTER ROLE unstuck_books LOGIN;

-- Schema version 1 gave a right on these whole tables on Citus. The rights on single columns follow below.
DO $citus$
BEGIN
  IF pg_catalog.to_regclass('unstuck.limits') IS NOT NULL THEN
    REVOKE UPDATE ON unstuck.environment, unstuck.approval_limit, unstuck.limits FROM unstuck_definer;
  END IF;
END
$citus$;
