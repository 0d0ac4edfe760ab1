//! Facts about the database server and the privileges of the database user, read on connecting.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::action::Request;
use payments::answer::Answer;
use payments::environment::Environment;

/// The facts that are read on connecting. The status bar and `doctor` show them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DatabaseServerInfo {
    pub profile: String,
    /// `PostgreSQL 15.18`.
    pub server: String,
    pub database: String,
    /// The role the console logged in as.
    pub role: String,
    /// The role that this database's operators must be members of.
    pub operator_role: String,
    /// The environment as the database knows it; `None` without schema `unstuck`.
    pub environment: Option<Environment>,
    /// The role's privileges beyond SELECT and EXECUTE. There should be none.
    pub excess_rights: Answer<Vec<String>>,
    /// The queries that are turned off, each with the reason.
    pub off: Vec<DisabledQuery>,
    /// The SQL of each query as it is sent. The `s` key shows it, so that every number can be
    /// checked.
    #[serde(skip)]
    pub sql: Arc<BTreeMap<String, Arc<str>>>,
    /// The reason why nothing can be changed here, such as a missing schema `unstuck` or a
    /// different environment.
    pub read_only: Option<String>,
    /// The actions that this database user cannot take on these tables, each with the reason.
    pub closed: BTreeMap<Request, String>,
    /// The tables that look like stores of idempotency keys, and are neither mapped nor ignored.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unmapped_key_stores: Vec<String>,
}

/// The warning that follows the name of a table in [`DatabaseServerInfo::unmapped_key_stores`].
pub const UNMAPPED_KEY_TABLE_MESSAGE: &str = "looks like a store of idempotency keys and is not mapped. If your service reads it, a \
     resume leaves its record unfinished, and the client's retry may charge again";

pub const UNMAPPED_KEY_TABLE_ADVICE: &str =
    "map it as idempotency_keys, or list it in ignored_tables of [schemas.NAME]";

pub fn unmapped_key_table_warning(table: &str) -> String {
    format!("Table {table} {UNMAPPED_KEY_TABLE_MESSAGE}. To fix it, {UNMAPPED_KEY_TABLE_ADVICE}.")
}

/// Returns the statement that removes an excess privilege, if it is the right of every role to call a function.
pub fn revoke_from_public_sql(right: &str) -> Option<String> {
    let function = right
        .strip_prefix("EXECUTE as its owner on function ")?
        .strip_suffix(" (through PUBLIC)")?;
    Some(format!("REVOKE EXECUTE ON FUNCTION {function} FROM PUBLIC"))
}

/// A query that is not run, and the reason.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DisabledQuery {
    /// The name of the query, such as `get_stuck`.
    #[serde(rename = "question")]
    pub query: String,
    pub why: String,
    pub lack: QueryDisabledReason,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum QueryDisabledReason {
    /// The mapping lacks the tables for the query. This raises no alarm.
    Off,
    /// The server refused the query, so its result is not known.
    Failed,
}
