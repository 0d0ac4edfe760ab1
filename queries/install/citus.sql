-- On Citus only.

-- A function reaches the workers by logging in there as its owner. This script gives the role no
-- password. If the workers require one, set it and add it to pg_dist_authinfo. See
-- docs/guides/databases.md.
ALTER ROLE unstuck_books LOGIN;

-- Schema version 1 granted a privilege on these whole tables on Citus. Privileges on single columns
-- are granted below.
DO $citus$
BEGIN
  IF pg_catalog.to_regclass('unstuck.limits') IS NOT NULL THEN
    REVOKE UPDATE ON unstuck.environment, unstuck.approval_limit, unstuck.limits FROM unstuck_definer;
  END IF;
END
$citus$;
