//! Checks by hash that every function, trigger, table, privilege and limit of schema `unstuck` is
//! what this version installs.
//!
//! The hash chain protects the audit log's rows, and the functions protect the log. Anybody who can
//! change the functions can also write a whole new chain. This check finds such a change in the
//! server's catalogue for as long as it is in place.

use std::collections::BTreeMap;

use crate::connect::version::SchemaVersion;
use crate::postgres::PgStore;
use crate::sql::reading::{ReadOnlyConnection, SqlParameter};
use mapping::install::GeneratedInstallSql;
use monitor::store_error::StoreError;

/// The expected hash of each installed object, one `what hash` line per object. `UNSTUCK_BLESS=1 cargo test installed`
/// writes the file from a fresh installation.
const EXPECTED_OBJECT_HASHES: &str = include_str!("installed.txt");

/// The hashes of what only some installations have: the tables of an earlier version, which an upgrade keeps with their
/// rows, the one that writes on Citus need, and the functions for a team's own SQL.
const OPTIONAL_TABLE_HASHES: &str = include_str!("installed_optional.txt");

/// The query that lists the objects of schema `unstuck` with their hashes.
pub const OBJECT_HASHES_SQL: &str = include_str!("installed.sql");

/// Makes the server qualify names with their schema, whatever the role's search path is.
const RESTRICT_SEARCH_PATH_SQL: &str =
    "SELECT pg_catalog.set_config('search_path', 'pg_catalog', true)";

impl PgStore {
    /// Returns one sentence for each difference from what this version installs, or an empty list
    /// if there is none.
    ///
    /// # Errors
    /// No connection, no schema `unstuck`, one of another version, or no right to read its tables.
    pub async fn installed_schema_differences(&self) -> Result<Vec<String>, StoreError> {
        if let Some(why) = self
            .get_or_inspect_database()
            .await?
            .version
            .version_mismatch_message()
        {
            return Err(StoreError::CannotAnswer { why });
        }
        let mut found = self.installed_object_hashes().await?;
        found.retain(|what, hash| {
            !OPTIONAL_TABLE_HASHES
                .lines()
                .any(|line| line == format!("{what} {hash}"))
        });
        Ok(describe_hash_differences(
            &parse_object_hashes(EXPECTED_OBJECT_HASHES),
            &found,
        ))
    }

    /// Which version of schema `unstuck` the database has.
    pub async fn schema_version(&self) -> Result<SchemaVersion, StoreError> {
        Ok(self.get_or_inspect_database().await?.version)
    }

    /// Every object of schema `unstuck` with its hash.
    pub async fn installed_object_hashes(&self) -> Result<BTreeMap<String, String>, StoreError> {
        let bound = self.get_or_inspect_database().await?;
        let generated = GeneratedInstallSql::new(&bound.schema);
        let given = [
            SqlParameter::json(&generated.function_sources()),
            SqlParameter::Text(generated.write_privileges_list()),
        ];
        let work = async |reading: &mut ReadOnlyConnection| {
            reading
                .query_catalogue::<String>(RESTRICT_SEARCH_PATH_SQL, &[])
                .await?;
            reading
                .query_catalogue::<(String, String)>(OBJECT_HASHES_SQL, &given)
                .await
        };
        Ok(self
            .run_interactive_read(self.options.audit_within, "checking schema unstuck", work)
            .await?
            .into_iter()
            .collect())
    }
}

fn parse_object_hashes(text: &str) -> BTreeMap<String, String> {
    let lines = text.lines().filter_map(|line| line.rsplit_once(' '));
    lines
        .map(|(what, hash)| (what.to_owned(), hash.to_owned()))
        .collect()
}

fn describe_hash_differences(
    listed: &BTreeMap<String, String>,
    found: &BTreeMap<String, String>,
) -> Vec<String> {
    let gone = listed
        .iter()
        .filter_map(|(what, hash)| match found.get(what) {
            None => Some(format!("{what}: missing")),
            Some(other) if other != hash => Some(format!("{what}: changed")),
            Some(_) => None,
        });
    let more = found
        .keys()
        .filter(|what| !listed.contains_key(*what))
        .map(|what| {
            if what.starts_with("limit ") {
                what.clone()
            } else {
                format!("{what}: not part of this version")
            }
        });
    gone.chain(more).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn schema_differences_name_each_object_and_how_it_differs() {
        let ours = parse_object_hashes("function a(text) 01\ntrigger t on x 02\ntable x 03\n");
        assert_eq!(
            describe_hash_differences(&ours, &ours),
            Vec::<String>::new()
        );
        let theirs = parse_object_hashes(
            "function a(text) 99\ntable x 03\nfunction b() 04\nlimit s is 0, but the audit log has no entry that set this value 05",
        );
        assert_eq!(
            describe_hash_differences(&ours, &theirs),
            [
                "function a(text): changed",
                "trigger t on x: missing",
                "function b(): not part of this version",
                "limit s is 0, but the audit log has no entry that set this value",
            ]
        );
    }

    #[test]
    fn every_line_of_the_built_in_object_hashes_is_parsed() {
        assert!(
            parse_object_hashes(EXPECTED_OBJECT_HASHES).len() > 100
                && parse_object_hashes(EXPECTED_OBJECT_HASHES).len()
                    == EXPECTED_OBJECT_HASHES.lines().count()
        );
    }
}
