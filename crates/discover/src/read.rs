//! Reads the catalogue: every name first, then everything about the tables that may matter.

use std::collections::HashSet;

use super::Discovery;
use super::catalogue::Table;
use super::lexicon::Sense as S;
use super::names::{comment_senses, senses, weigh};
use super::proposal::Proposal;
use monitor::store_error::StoreError;
use store::reading::{Given, Reading};
use store::rows;
use store::rows::{Field, Reader};

/// Every table's name and columns: quick on 10,000 tables.
const NAMES: &str = include_str!("names.sql");

/// Types, defaults, checks, keys, indexes and comments, for some tables.
const TABLES: &str = include_str!("tables.sql");

/// How many tables are read closely.
pub const MOST_SAMPLED_TABLES: usize = 150;

/// How many foreign keys are followed from those tables: to the order, and on to its event or customer.
const HOPS: usize = 2;

/// The scores of names, used only to choose which tables are read in detail.
const PROMISES: &[(S, i32)] = &[
    (S::Payment, 6),
    (S::Idempotency, 8),
    (S::Outbox, 8),
    (S::Movement, 4),
    (S::Provider, 3),
    (S::ProviderId, 3),
    (S::ProviderRef, 3),
    (S::Currency, 3),
    (S::Amount, 2),
    (S::Fingerprint, 2),
    (S::RequestId, 2),
    (S::Inbox, 2),
    (S::Status, 1),
    (S::Response, 1),
    (S::Order, 1),
];

struct Outline {
    database: String,
    id: i64,
    name: String,
    written: String,
    comment: Option<String>,
    columns: Vec<String>,
}

rows! { Outline { database, id, name, written, comment, columns } }

impl Field for Table {
    fn field(reader: &Reader<'_>, column: &str) -> Result<Self, StoreError> {
        reader.document(column)
    }
}

impl Outline {
    fn promise(&self) -> i32 {
        let mut reported = senses(&self.name);
        reported.extend(
            self.comment
                .as_deref()
                .map(comment_senses)
                .unwrap_or_default(),
        );
        let columns: Vec<_> = self
            .columns
            .iter()
            .flat_map(|column| senses(column))
            .collect();
        weigh(PROMISES, &reported)
            .saturating_mul(2)
            .saturating_add(weigh(PROMISES, &columns))
    }
}

/// The tables that may hold payments, keys or events, and how many there are in all.
pub(super) async fn everything(reading: &mut Reading) -> Result<Discovery, StoreError> {
    let mut outlines: Vec<Outline> = reading.own(NAMES, &[]).await?;
    let all = outlines.len();
    let database = outlines
        .first()
        .map(|outline| outline.database.clone())
        .unwrap_or_default();
    outlines.sort_by_cached_key(|outline| std::cmp::Reverse(outline.promise()));
    let ids = outlines
        .iter()
        .take(MOST_SAMPLED_TABLES)
        .map(|outline| outline.id.to_string())
        .collect();
    let mut tables: Vec<Table> = reading.own(TABLES, &[Given::Texts(ids)]).await?;
    for _ in 0..HOPS {
        let missing = missing_parents(&tables, &outlines);
        if !missing.is_empty() {
            tables.extend(
                reading
                    .own::<Table>(TABLES, &[Given::Texts(missing)])
                    .await?,
            );
        }
    }
    super::shards::count_rows(&mut tables, reading).await?;
    Ok(Discovery {
        database,
        all,
        tables,
        proposal: Proposal::default(),
        orders: super::Orders::default(),
        related: super::Related::default(),
    })
}

/// The ids of the tables that these refer to and that have not been read.
fn missing_parents(tables: &[Table], outlines: &[Outline]) -> Vec<String> {
    let links = tables.iter().flat_map(|table| &table.links);
    let mut wanted: HashSet<&str> = links.map(|link| link.written.as_str()).collect();
    for table in tables {
        wanted.remove(table.written.as_str());
    }
    outlines
        .iter()
        .filter(|outline| wanted.contains(outline.written.as_str()))
        .take(MOST_SAMPLED_TABLES)
        .map(|outline| outline.id.to_string())
        .collect()
}
