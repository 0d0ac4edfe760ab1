//! The name of the role that operators need. In the second database of a server it ends in the
//! database's name.

/// The default name of the operator role. It applies to the first database of a server in which schema `unstuck` is
/// installed, and wherever that schema is not installed yet.
pub(crate) const DEFAULT_OPERATOR_ROLE: &str = "unstuck_operator";

/// Selects the name of the operator role, or no row without schema `unstuck`. It avoids `pg_roles`, which a server may
/// hide.
pub(crate) const OPERATOR_ROLE_SQL: &str = "SELECT replace(f.proowner::regrole::text, 'unstuck_definer', 'unstuck_operator') AS name \
    FROM pg_catalog.pg_proc f JOIN pg_catalog.pg_namespace n ON n.oid = f.pronamespace \
    WHERE n.nspname = 'unstuck' AND f.proname = 'append' AND starts_with(f.proowner::regrole::text, 'unstuck_definer') LIMIT 1";
