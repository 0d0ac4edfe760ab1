//! The name of the role that operators need. In the second database of a server it ends in the
//! database's name.

/// The name where schema `unstuck` is not installed yet, and in a server's first database.
pub(crate) const USUAL: &str = "unstuck_operator";

/// Returns the name, or no row without the schema. It avoids `pg_roles`, which a server may hide.
pub(crate) const QUERY: &str = "SELECT replace(f.proowner::regrole::text, 'unstuck_definer', 'unstuck_operator') AS name \
    FROM pg_catalog.pg_proc f JOIN pg_catalog.pg_namespace n ON n.oid = f.pronamespace \
    WHERE n.nspname = 'unstuck' AND f.proname = 'append' AND starts_with(f.proowner::regrole::text, 'unstuck_definer') LIMIT 1";
