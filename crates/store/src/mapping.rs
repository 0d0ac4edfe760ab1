//! A team's own schema: which of its tables and columns are payments, idempotency keys, and what stands beside them.
//!
//! Owns what a mapping may say. How it becomes SQL is in `relation`, what can be asked through it in `profile`.

mod indexes;
pub mod install;
mod profile;
mod relation;
mod roles;
mod template;
mod vet;

use std::collections::BTreeMap;

use guard::snapshot::Doubt;
use strum::VariantArray as _;
use triage::case::OrderPaid;

pub(crate) use indexes::missing_indexes;
pub(crate) use profile::read;
pub(crate) use template::{Tables, with_entries};

/// A schema as `[schemas.NAME]` of the configuration describes it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Mapping {
    pub name: String,
    pub file: String,
    pub tables: BTreeMap<Relation, Table>,
    /// Roles that `init` proposed and nobody confirmed, such as `payments.provider_ref`.
    pub not_confirmed: Vec<String>,
}

/// What the console knows questions about.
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
    Payments,
    IdempotencyKeys,
    Outbox,
    ApiRequests,
    ProviderCalls,
    WebhookEvents,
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
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// An id: compared in the column's own type.
    Id,
    /// One id made of one or more columns.
    Scope,
    Text,
    Amount,
    Number,
    Time,
    /// Words of the status column, or a condition.
    State,
    /// Words of the status column that rows have and nobody gave a state.
    Words,
    /// One of these words, which is no column.
    Setting(&'static [&'static str]),
    /// The zone of timestamps without one.
    Zone,
}

impl Relation {
    /// The name in the configuration and in SQL.
    pub fn word(self) -> &'static str {
        self.into()
    }

    /// Whether no guarded function reads it.
    fn is_only_watched(self) -> bool {
        !matches!(self, Self::Payments | Self::IdempotencyKeys)
    }

    pub fn words() -> Vec<&'static str> {
        Self::VARIANTS
            .iter()
            .map(|relation| relation.word())
            .collect()
    }
}

/// The table that carries the payments may carry the keys, too.
pub const SAME_ROW: &str = "@payments";

impl Source {
    /// The columns or status words that it names.
    pub fn words(&self) -> &[String] {
        match self {
            Self::One(word) => std::slice::from_ref(word),
            Self::Many(words) => words,
            Self::Value(_) | Self::Where(_) => &[],
        }
    }
}

impl Table {
    /// Whether it is a SELECT and no table or view.
    pub(crate) fn is_select(&self) -> bool {
        self.from
            .trim_start()
            .get(..6)
            .is_some_and(|word| word.eq_ignore_ascii_case("select"))
    }

    pub fn source(&self, role: &str) -> Option<&Source> {
        self.roles.get(role).map(|placed| &placed.source)
    }
}

impl Mapping {
    /// How often an order may be paid: once, unless the mapping says otherwise.
    pub(crate) fn order_paid(&self) -> OrderPaid {
        let payments = self.tables.get(&Relation::Payments);
        match payments.and_then(|table| table.source("order_paid")) {
            Some(Source::One(word)) if word == "several" => OrderPaid::Several,
            _ => OrderPaid::Once,
        }
    }

    /// Says what `init` proposed and nobody confirmed.
    pub(crate) fn guesses(&self) -> Option<String> {
        let roles = Some(self.not_confirmed.join(", ")).filter(|roles| !roles.is_empty())?;
        Some(format!("Not confirmed in {}: {roles}", self.file))
    }

    /// Rows with a status that nobody named may be stuck, and no signal counts them.
    pub(crate) fn doubts(&self) -> impl Iterator<Item = Doubt> {
        self.tables.values().filter_map(|table| {
            let Placed { source, line } = table
                .roles
                .get("not_named")
                .filter(|role| !role.source.words().is_empty())?;
            Some(Doubt {
                what: format!(
                    "What status {} of {} means is NOT KNOWN.",
                    source.words().join(", "),
                    table.from
                ),
                next: format!(
                    "{}:{line}: move each word from not_named to its state.",
                    self.file
                ),
            })
        })
    }

    /// Names the provider of all payments, where no column says which it is.
    pub fn set_provider(&mut self, name: &str) {
        if let Some(payments) = self.tables.get_mut(&Relation::Payments) {
            let only = Placed {
                source: Source::Value(name.to_owned()),
                line: payments.line,
            };
            payments.roles.entry("provider".to_owned()).or_insert(only);
        }
    }

    /// The line by which a console knows that schema `unstuck` is made from its own mapping: a hash over payments and keys.
    pub(crate) fn mark(&self) -> String {
        let described = self
            .tables
            .iter()
            .filter(|(relation, _)| !relation.is_only_watched())
            .map(|(_, table)| {
                let roles: Vec<_> = table
                    .roles
                    .iter()
                    .map(|(role, placed)| (role, &placed.source))
                    .collect();
                format!("{} {roles:?}", table.from)
            });
        let described: Vec<String> = described.collect();
        format!(
            "-- mapping {}",
            guard::plan::hash_of(&described.iter().map(String::as_str).collect::<Vec<&str>>())
        )
    }

    /// Whether the payment row carries its own idempotency key.
    pub fn key_is_on_payment(&self) -> bool {
        self.tables
            .get(&Relation::IdempotencyKeys)
            .is_some_and(|table| table.from == SAME_ROW)
    }
}
