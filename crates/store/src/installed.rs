//! Checks by hash that every function, trigger, table, privilege and limit of schema `unstuck` is
//! what this version installs.
//!
//! The hash chain protects the audit log's rows, and the functions protect the log. Anybody who can
//! change the functions can also write a whole new chain. This check finds such a change in the
//! server's catalogue for as long as it is in place.

use std::collections::BTreeMap;

use super::postgres::PgStore;
use super::reading::{Given, Reading};
use super::version::SchemaVersion;
use mapping::install::Generated;
use monitor::store_error::StoreError;

/// `what hash`, a line an object: written by `UNSTUCK_BLESS=1 cargo test installed` from a fresh installation.
const LISTED: &str = include_str!("installed.txt");

/// Tables that an earlier version made and this one no longer writes. An upgrade keeps them with their rows.
const BEFORE: &str = include_str!("installed_before.txt");

/// Lists the objects and their hashes in the connected database.
pub const FOUND: &str = include_str!("installed.sql");

/// Makes the server qualify names with their schema, whatever the role's search path is.
const PLAIN: &str = "SELECT pg_catalog.set_config('search_path', 'pg_catalog', true)";

impl PgStore {
    /// Returns one sentence for each difference from what this version installs, or an empty list
    /// if there is none.
    ///
    /// # Errors
    /// No connection, no schema `unstuck`, one of another version, or no right to read its tables.
    pub async fn differences(&self) -> Result<Vec<String>, StoreError> {
        if let Some(why) = self.bound().await?.version.mismatch() {
            return Err(StoreError::CannotAnswer { why });
        }
        let mut found = self.installed().await?;
        found.retain(|what, hash| !BEFORE.lines().any(|left| left == format!("{what} {hash}")));
        Ok(compare(&listed(LISTED), &found))
    }

    /// Which version of schema `unstuck` the database has.
    pub async fn schema_version(&self) -> Result<SchemaVersion, StoreError> {
        Ok(self.bound().await?.version)
    }

    /// Every object of schema `unstuck` with its hash.
    pub async fn installed(&self) -> Result<BTreeMap<String, String>, StoreError> {
        let bound = self.bound().await?;
        let generated = Generated::new(&bound.schema);
        let given = [
            Given::json(&generated.sources()),
            Given::Text(generated.write_rights()),
        ];
        let work = async |reading: &mut Reading| {
            reading.own::<String>(PLAIN, &[]).await?;
            reading.own::<(String, String)>(FOUND, &given).await
        };
        Ok(self
            .read_interactive(self.options.audit_within, "checking schema unstuck", work)
            .await?
            .into_iter()
            .collect())
    }
}

fn listed(text: &str) -> BTreeMap<String, String> {
    let lines = text.lines().filter_map(|line| line.rsplit_once(' '));
    lines
        .map(|(what, hash)| (what.to_owned(), hash.to_owned()))
        .collect()
}

fn compare(listed: &BTreeMap<String, String>, found: &BTreeMap<String, String>) -> Vec<String> {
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
    fn what_differs_is_named_and_how() {
        let ours = listed("function a(text) 01\ntrigger t on x 02\ntable x 03\n");
        assert_eq!(compare(&ours, &ours), Vec::<String>::new());
        let theirs = listed(
            "function a(text) 99\ntable x 03\nfunction b() 04\nlimit s is 0, but the audit log has no entry that set this value 05",
        );
        assert_eq!(
            compare(&ours, &theirs),
            [
                "function a(text): changed",
                "trigger t on x: missing",
                "function b(): not part of this version",
                "limit s is 0, but the audit log has no entry that set this value",
            ]
        );
    }

    #[test]
    fn the_list_that_is_built_in_is_read_whole() {
        assert!(listed(LISTED).len() > 100 && listed(LISTED).len() == LISTED.lines().count());
    }
}
