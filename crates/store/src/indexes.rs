//! The indexes that the questions need and the database lacks. Those on other servers cannot be seen.

use super::postgres::PgStore;
use super::reading::{Given, Reading};
use super::{calls, library, mapping};
use guard::store_error::StoreError;

const NAMED: &str = "SELECT c.relname::text AS name FROM pg_catalog.pg_class c \
    WHERE c.relkind IN ('i', 'I') AND c.relname = ANY ($1)";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Index {
    /// The statement that makes it.
    pub definition: String,
    pub why: String,
}

impl PgStore {
    pub async fn missing_indexes(&self) -> Result<Vec<Index>, StoreError> {
        let is_remote = self.bound().await?.profile.calls_off == Some(calls::REMOTE);
        let work = async |reading: &mut Reading| match &self.options.mapping {
            Some(mapping) => mapping::missing_indexes(mapping, reading).await,
            None if is_remote => Ok(Vec::new()),
            None => of_reference(reading).await,
        };
        self.at_desk(self.options.read_within, "the indexes", work)
            .await
    }
}

/// `indexes.sql` has a comment and a statement for each.
async fn of_reference(reading: &mut Reading) -> Result<Vec<Index>, StoreError> {
    let lines = library::text("reference/indexes.sql")
        .unwrap_or_default()
        .lines();
    let all = lines
        .clone()
        .zip(lines.skip(1))
        .filter_map(|(comment, statement)| {
            let (definition, why) = (
                statement.strip_suffix(';')?.to_owned(),
                comment.strip_prefix("-- ")?.to_owned(),
            );
            Some((
                statement
                    .split_once(" CONCURRENTLY ")?
                    .1
                    .split(' ')
                    .next()?
                    .to_owned(),
                Index { definition, why },
            ))
        });
    let (names, all): (Vec<String>, Vec<Index>) = all.unzip();
    let found: Vec<String> = reading.own(NAMED, &[Given::Texts(names.clone())]).await?;
    Ok(names
        .iter()
        .zip(all)
        .filter(|(name, _)| !found.contains(name))
        .map(|(_, index)| index)
        .collect())
}
