//! Facts about the database server and the privileges of the database user, read on connecting.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::action::RequestedAction;
use payments::answer::DatabaseQueryOutcome;
use payments::environment::Environment;
use payments::terms::UnattendedSteps;

/// Information about the database server and the user's privileges, which is read on connecting. The status bar and
/// `doctor` show it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DatabaseServerInfo {
    pub profile: String,
    /// The server's product name and version, such as `PostgreSQL 15.18`.
    pub server: String,
    pub database: String,
    /// The role the console logged in as.
    pub role: String,
    /// The role that this database's operators must be members of.
    pub operator_role: String,
    /// The environment that is stored in the database, or `None` if schema `unstuck` is not installed.
    pub environment: Option<Environment>,
    /// The role's privileges beyond SELECT and EXECUTE. There should be none.
    pub excess_rights: DatabaseQueryOutcome<Vec<String>>,
    /// The queries that are turned off, each with the reason.
    pub off: Vec<DisabledQuery>,
    /// The SQL of each query as it is sent. The `s` key shows it, so that every number can be
    /// checked.
    #[serde(skip)]
    pub sql: Arc<BTreeMap<String, Arc<str>>>,
    /// The reason why the console cannot make changes in this database, such as a missing schema `unstuck` or an
    /// environment that differs from the configured one.
    pub read_only: Option<String>,
    /// Whether schema `unstuck` is up to date, but this login may call none of its actions.
    pub lacks_operator_role: bool,
    /// The actions that are unavailable to this database user on the mapped tables, each with the reason.
    pub closed: BTreeMap<RequestedAction, String>,
    /// The tables that look like stores of idempotency keys, and are neither mapped nor ignored.
    pub unmapped_key_stores: Vec<String>,
    #[serde(default, skip_serializing_if = "UnattendedSteps::is_empty")]
    pub unattended: UnattendedSteps,
    /// Whether `[finish]` turns corrections on.
    pub allows_corrections: bool,
    /// The endpoint of `[finish] resend`.
    pub resend_endpoint: Option<String>,
    /// Whether the team's SQL or command can record a charge that has no row.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_code_for_rowless_charges: bool,
}

impl DatabaseServerInfo {
    /// Whether a plan takes the charges that have no row too.
    pub fn records_rowless_charges(&self) -> bool {
        self.resend_endpoint.is_some() || self.has_code_for_rowless_charges
    }
}

/// The warning that follows the name of a table in [`DatabaseServerInfo::unmapped_key_stores`].
pub const UNMAPPED_KEY_TABLE_MESSAGE: &str = "looks like a store of idempotency keys and is not mapped. If your service reads it, a \
     resume leaves its record unfinished, and the client's retry may charge again";

pub const UNMAPPED_KEY_TABLE_ADVICE: &str =
    "map it as idempotency_keys, or list it in ignored_tables of [schemas.NAME]";

pub fn unmapped_key_table_warning(table: &str) -> String {
    format!("Table {table} {UNMAPPED_KEY_TABLE_MESSAGE}. To fix it, {UNMAPPED_KEY_TABLE_ADVICE}.")
}

/// An excess privilege, as far as the advice on removing it differs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Privilege<'a> {
    Superuser,
    /// Every role may execute this function with the privileges of its owner.
    PublicFunction(&'a str),
    /// Every role may create objects in this schema.
    PublicSchema(&'a str),
    Other,
}

impl<'a> Privilege<'a> {
    /// Reads the name that `get_rights` gives a privilege. `install --accept` stores such names, so their form is fixed.
    pub fn parse(name: &'a str) -> Self {
        if name.starts_with("SUPERUSER on ") {
            return Self::Superuser;
        }
        let Some(public) = name.strip_suffix(" (through PUBLIC)") else {
            return Self::Other;
        };
        if let Some(function) = public.strip_prefix("EXECUTE as its owner on function ") {
            return Self::PublicFunction(function);
        }
        public
            .strip_prefix("CREATE on schema ")
            .map_or(Self::Other, Self::PublicSchema)
    }

    pub fn is_public(self) -> bool {
        matches!(self, Self::PublicFunction(_) | Self::PublicSchema(_))
    }
}

/// Returns the REVOKE statement for an excess privilege, if that privilege is the right to execute a function that was
/// granted to PUBLIC. Returns `None` for any other privilege.
pub fn revoke_from_public_sql(right: &str) -> Option<String> {
    let Privilege::PublicFunction(function) = Privilege::parse(right) else {
        return None;
    };
    Some(format!("REVOKE EXECUTE ON FUNCTION {function} FROM PUBLIC"))
}

/// Returns advice on removing the excess privileges. A privilege that every role has cannot be avoided by connecting as
/// another role, and PostgreSQL 14 gives every role CREATE on schema `public`.
pub fn advice_to_drop_privileges(excess: &[String], operator_role: &str) -> String {
    let revoke = |right: &String| {
        if let Some(statement) = revoke_from_public_sql(right) {
            return Some(format!("have an administrator run: {statement}"));
        }
        let Privilege::PublicSchema(schema) = Privilege::parse(right) else {
            return None;
        };
        Some(format!(
            "grant CREATE to the roles that create tables there, then have an administrator run: \
             REVOKE CREATE ON SCHEMA {schema} FROM PUBLIC"
        ))
    };
    let mut fixes: Vec<String> = excess.iter().filter_map(revoke).collect();
    if fixes.len() < excess.len() {
        let connect = format!(
            "connect as a role that is a member of {operator_role} and has no other privileges, \
             so that the console can never delete anything"
        );
        fixes.insert(0, connect);
    }
    let fixes = fixes.join(". Also ");
    format!(
        "{fixes}. The owner can accept a privilege that cannot be revoked, with unstuck install --apply --accept NAME"
    )
}

/// A query that is not run, and the reason.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DisabledQuery {
    /// The name of the query, such as `get_stuck`.
    pub query: String,
    pub why: String,
    pub lack: QueryDisabledReason,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum QueryDisabledReason {
    /// The table mapping lacks the tables that the query needs. This raises no alarm.
    Off,
    /// The database server rejected the query, so its result is not known.
    Failed,
}
