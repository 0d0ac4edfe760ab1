//! A mapping says which tables and columns of a database are payments, idempotency records and what belongs to them.
//!
//! This file holds the types. `file` reads them from TOML, `schema` checks them against a database, `template` writes the
//! queries for them and `install` the functions. The demo's tables are a mapping too, in `built_in`.
//!
//! A team's SQL becomes a [`statement::Checked`] only here, after it has passed the [`gate`]. The crate opens no
//! connection: the store lends it one as a [`database::Database`].

pub mod built_in;
pub mod calls;
mod catalog;
pub mod database;
pub mod file;
pub mod finish;
pub mod gate;
mod identity;
mod indexes;
pub mod install;
pub mod library;
mod link;
pub mod named_query;
pub mod own_rules;
pub mod profile;
pub mod readiness;
mod relation;
mod roles;
mod schema;
mod sql;
pub mod statement;
mod template;
mod vet;
pub mod zone;

use std::collections::BTreeMap;

use monitor::snapshot::DataWarning;
use payments::time::Seconds;
use strum::VariantArray as _;
use triage::case::OrderPaid;

pub use catalog::{WriteSupport, columns_of};
use finish::Finish;
pub use indexes::{Index, missing_indexes};
pub use relation::ASSUMED_LEASE_SECONDS;
pub use schema::Schema;
pub use schema::resolve;

/// A schema as `[schemas.NAME]` of the configuration describes it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Mapping {
    pub name: String,
    pub file: String,
    pub tables: BTreeMap<Relation, Table>,
    /// What the installed function writes. Without it every decision is left to the service.
    pub finish: Option<Finish>,
    pub plans: Planning,
    /// Roles that `init` proposed and nobody confirmed, such as `payments.provider_ref`.
    pub not_confirmed: Vec<String>,
    /// Tables that look like stores of idempotency keys, and have nothing to do with payments.
    pub ignored_tables: Vec<String>,
}

/// Whether the server may plan the polls once and keep the plans.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Planning {
    /// The server decides. This is safe for tables whose plans nobody has measured.
    #[default]
    AsNeeded,
    Kept,
}

/// A kind of table that the queries know. Records come first, because payments may refer to them.
#[derive(
    Debug,
    Clone,
    Copy,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    strum::EnumString,
    strum::IntoStaticStr,
    strum::VariantArray,
)]
#[strum(serialize_all = "snake_case")]
pub enum Relation {
    IdempotencyKeys,
    Orders,
    Payments,
    Attempts,
    Transitions,
    Refunds,
    Outbox,
    ApiRequests,
    ProviderCalls,
    WebhookEvents,
    SagaSteps,
    SettlementLines,
    ServiceEvents,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Table {
    /// A table or view, `@payments`, or one SELECT.
    pub from: String,
    /// What stands for each role, by its name.
    pub roles: BTreeMap<String, Placed>,
    pub line: usize,
}

/// What stands for a role, and on which line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Placed {
    pub source: Source,
    pub line: usize,
}

/// Where the value of a role comes from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Source {
    /// A column; for a state, one word of the status column.
    One(String),
    /// Several columns; for a state, words of the status column.
    Many(Vec<String>),
    /// The same value for every row.
    Value(String),
    /// A condition over the table's columns.
    Where(String),
    /// An expression over the table's columns.
    Sql(String),
    /// A text with other roles in braces, such as `pay:{scope}:{key}`.
    Template(String),
    /// Named parts, each with its columns or words: the link to a record, or the recovery points.
    Parts(BTreeMap<String, Vec<String>>),
}

/// What a role holds, which decides how it may be written and how it becomes SQL.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// An id. It is compared in the column's own type and shown as text.
    Id,
    /// A number that is compared and shown in the column's own type.
    Serial,
    /// One id made of one or more columns.
    Scope,
    Text,
    /// A text that may also be a template.
    ProviderKey,
    Amount,
    Number,
    Time,
    /// Words of the status column, or a condition.
    State,
    /// Status values that occur in rows but are not mapped to a state.
    Words,
    /// One of these words, which is no column.
    Setting(&'static [&'static str]),
    /// The zone of timestamps without one.
    Zone,
    /// A duration such as "60s", which is no column.
    Duration,
    /// A condition that rows must meet to be seen at all.
    Filter,
    /// The columns of a payment that name its record.
    Link,
    /// What the service calls its recovery points.
    Points,
}

impl Kind {
    /// Whether a name that stands for such a role is a column, and not a status or a setting.
    pub fn names_column(self) -> bool {
        !matches!(
            self,
            Self::State
                | Self::Words
                | Self::Setting(_)
                | Self::Zone
                | Self::Duration
                | Self::Filter
                | Self::Points
        )
    }
}

impl Relation {
    /// The name in the configuration and in SQL.
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    pub fn words() -> Vec<&'static str> {
        Self::VARIANTS
            .iter()
            .map(|relation| relation.as_str())
            .collect()
    }
}

/// The table that carries the payments may carry the keys, too.
pub const SAME_ROW: &str = "@payments";

/// The states of a payment in which the provider's answer is not stored.
const UNFINISHED: &[&str] = &["created", "open", "unknown"];

impl Source {
    /// Whether it is this column, or SQL that names it.
    fn reads(&self, column: &str) -> bool {
        match self {
            Self::One(own) => own == column,
            Self::Sql(sql) | Self::Where(sql) => vet::names_column(sql, column),
            Self::Many(_) | Self::Value(_) | Self::Template(_) | Self::Parts(_) => false,
        }
    }

    /// The columns or status words that it names.
    pub fn words(&self) -> &[String] {
        match self {
            Self::One(word) => std::slice::from_ref(word),
            Self::Many(words) => words,
            Self::Value(_) | Self::Where(_) | Self::Sql(_) | Self::Template(_) | Self::Parts(_) => {
                &[]
            }
        }
    }
}

impl Table {
    /// Whether it is a SELECT and no table or view.
    pub(crate) fn is_select(&self) -> bool {
        let mut words = self
            .from
            .trim_start()
            .split(|letter: char| !letter.is_alphanumeric() && letter != '_');
        words
            .next()
            .is_some_and(|word| word.eq_ignore_ascii_case("select"))
    }

    pub fn source(&self, role: &str) -> Option<&Source> {
        self.roles.get(role).map(|placed| &placed.source)
    }

    pub fn has(&self, role: &str) -> bool {
        self.roles.contains_key(role)
    }

    /// The column of a role that is one plain column.
    fn column(&self, role: &str) -> Option<&str> {
        if let Source::One(column) = self.source(role)? {
            Some(column)
        } else {
            None
        }
    }

    /// The value of a role of the kind [`Kind::Duration`].
    fn duration(&self, role: &str) -> Option<Seconds> {
        parse_duration_of(role, self.column(role)?).ok()
    }

    fn has_lease(&self) -> bool {
        self.has("lease_until") || self.has("locked_at")
    }

    fn has_unfinished_state(&self) -> bool {
        UNFINISHED.iter().any(|state| self.has(state))
    }
}

impl Mapping {
    /// How often an order may be paid: once, unless the mapping says otherwise.
    pub(crate) fn order_paid(&self) -> OrderPaid {
        let payments = self.tables.get(&Relation::Payments);
        match payments.and_then(|table| table.column("order_paid")) {
            Some("several") => OrderPaid::Several,
            Some(_) | None => OrderPaid::Once,
        }
    }

    /// How long the service keeps its records, if the mapping says that it removes them.
    pub fn records_kept_for(&self) -> Option<Seconds> {
        self.tables
            .get(&Relation::IdempotencyKeys)?
            .duration("kept_for")
    }

    /// Says what `init` proposed and nobody confirmed.
    pub fn guesses(&self) -> Option<String> {
        let roles = Some(self.not_confirmed.join(", ")).filter(|roles| !roles.is_empty())?;
        Some(format!(
            "These settings in {} were guessed by unstuck init and are not confirmed yet: \
             {roles}",
            self.file
        ))
    }

    /// Warns about unmapped status values. Rows that have one may be stuck, and no signal counts
    /// them.
    pub fn warnings(&self) -> impl Iterator<Item = DataWarning> {
        self.tables.values().filter_map(|table| {
            let Placed { source, line } = table
                .roles
                .get("not_named")
                .filter(|role| !role.source.words().is_empty())?;
            Some(DataWarning {
                what: format!(
                    "The meaning of status {} in {} is NOT KNOWN.",
                    source.words().join(", "),
                    table.from
                ),
                next: format!(
                    "{}:{line}: move each status from not_named to the list for its state, \
                     such as succeeded or failed.",
                    self.file
                ),
            })
        })
    }

    /// Names the provider of all payments and records, where no column says which it is.
    pub fn set_provider(&mut self, name: &str) {
        for relation in [Relation::Payments, Relation::IdempotencyKeys] {
            if let Some(table) = self.tables.get_mut(&relation) {
                let only = Placed {
                    source: Source::Value(name.to_owned()),
                    line: table.line,
                };
                table.roles.entry("provider".to_owned()).or_insert(only);
            }
        }
    }

    /// Whether the payment row carries its own idempotency key.
    pub fn key_is_on_payment(&self) -> bool {
        self.tables
            .get(&Relation::IdempotencyKeys)
            .is_some_and(|table| table.from == SAME_ROW)
    }

    /// The name of a relation's section, as messages give it.
    fn section(&self, relation: Relation) -> String {
        format!("[schemas.{}.tables.{}]", self.name, relation.as_str())
    }
}

/// Records may be kept for months. Every other duration of a mapping is short.
fn parse_duration_of(role: &str, text: &str) -> Result<payments::time::Seconds, String> {
    if role == "kept_for" {
        declared::parse_period(text)
    } else {
        declared::parse_duration(text)
    }
}
