//! A mapping says which tables and columns of a database are payments, idempotency records and what belongs to them.
//!
//! This file holds the types. `file` reads them from TOML, `schema` checks them against a database, `template` writes the
//! queries for them and `install` the functions. The demo's tables are a mapping too, in `built_in`.
//!
//! A team's SQL becomes a [`statement::Checked`] only here, after it has passed the [`gate`]. The crate opens no
//! connection: the store lends it one as a [`database::Database`].
//!
//! A new role is declared and described in `roles.rs`.

pub mod built_in;
pub mod calls;
mod catalog;
mod citus;
pub mod database;
pub mod file;
pub mod finish;
mod gaps;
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
mod tenant;
mod vet;
pub mod working_set;
pub mod zone;

use std::collections::{BTreeMap, BTreeSet};

use monitor::snapshot::DataWarning;
use payments::terms::{PaidState, PaymentsAllowedPerOrder};
use payments::time::Seconds;
use payments::undecided::UndecidedPart;

pub use catalog::{DatabaseTopology, read_table_columns};
use finish::ResumeWritesConfig;
pub use indexes::{IndexNeed, MissingIndex, missing_indexes};
pub use relation::ASSUMED_LEASE_SECONDS;
pub use schema::Schema;
pub use schema::WriteObstacle;
pub use schema::{catalog_query, resolve_schema};

/// The table mapping from `[schemas.NAME]` of the configuration, which says what the team's tables and columns hold.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Mapping {
    pub name: String,
    pub file: String,
    pub tables: BTreeMap<Relation, RelationMapping>,
    /// The `[finish]` section, which says what the installed database function writes to the team's tables. Without it,
    /// the payment service has to carry out every resume decision itself.
    pub finish: Option<ResumeWritesConfig>,
    pub plans: PlanCacheMode,
    /// The column roles that `init` proposed and nobody has confirmed, such as `payments.provider_ref`.
    pub not_confirmed: Vec<String>,
    /// The parts that the provider's charges speak against, and that nobody has decided.
    pub undecided: BTreeSet<UndecidedPart>,
    /// The tables that `init` could not map, by the relation that they may hold.
    pub(crate) undecided_tables: BTreeMap<Relation, Vec<String>>,
    /// The tables to ignore, because they look like idempotency key tables but have nothing to do with payments.
    pub ignored_tables: Vec<String>,
    /// The columns, as `TABLE.COLUMN`, in which a resume may differ from the service.
    pub accepted_differences: Vec<String>,
}

/// Whether PostgreSQL may plan the polling queries once and reuse the query plans.
#[derive(
    Debug,
    Clone,
    Copy,
    Default,
    PartialEq,
    Eq,
    serde::Serialize,
    serde::Deserialize,
    schemars::JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum PlanCacheMode {
    /// PostgreSQL decides when to plan a polling query again. This is the safe choice for tables on which nobody has
    /// measured the query plans.
    #[default]
    AsNeeded,
    /// Each polling query is planned once.
    Kept,
}

/// A kind of table that a table mapping can describe and the queries can use. Idempotency records come first, because
/// payments may refer to them.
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
    serde::Deserialize,
    schemars::JsonSchema,
)]
#[strum(serialize_all = "snake_case")]
#[serde(rename_all = "snake_case")]
pub enum Relation {
    /// One row for each idempotency record, which is what your service stores for one key.
    IdempotencyKeys,
    /// One row for each order or invoice that payments pay.
    Orders,
    /// One row for each payment or payment attempt.
    Payments,
    /// One row for each time that a worker took the lease of a record.
    Attempts,
    /// One row for each change of a payment's status.
    Transitions,
    /// One row for each refund.
    Refunds,
    /// One row for each event that your service has to publish.
    Outbox,
    /// One row for each response of your service.
    ApiRequests,
    /// One row for each call to a provider.
    ProviderCalls,
    /// One row for each delivery of a provider's event.
    WebhookEvents,
    /// One row for each step of a saga.
    SagaSteps,
    /// One row for each line of a settlement report that you import yourself.
    SettlementLines,
    /// One row for each deploy, or run of a background job.
    ServiceEvents,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RelationMapping {
    /// The source of the relation's rows. It is a table or view, one SELECT, or `@payments` if the payments table holds
    /// these rows too.
    pub from: String,
    /// The column, expression or value that fills each column role, by the role's name.
    pub roles: BTreeMap<String, ColumnSourceWithConfigLine>,
    pub line: usize,
}

/// The source of a column role's value, and the line of the configuration that sets it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ColumnSourceWithConfigLine {
    pub source: ColumnRoleSource,
    pub line: usize,
}

/// Where the value of a column role in the table mapping comes from, such as a column, a constant or an SQL expression.
#[derive(Debug, Clone, PartialEq, Eq, serde::Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ColumnRoleSource {
    /// The column role has this constant value in every row.
    Value(String),
    /// The value is given by an SQL condition over the table's columns.
    Where(String),
    /// An expression over the table's columns.
    Sql(String),
    /// A template with the names of other column roles in braces, such as `pay:{scope}:{key}`.
    Template(String),
    /// The setting consists of named parts, each with its columns or values. This form is used for a payment's link to
    /// its idempotency record, and for the recovery points.
    #[serde(skip)]
    Parts(BTreeMap<String, Vec<String>>),
    /// The name of one column or, if the role is a state such as paid, one value of the status column.
    #[serde(untagged)]
    One(String),
    /// The value comes from several columns. If the column role is a state, the list instead holds the values of the
    /// status column that mean that state.
    #[serde(untagged)]
    Many(Vec<String>),
}

/// The kind of value that a column role holds, which decides how the role may be configured and how it becomes SQL.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ColumnRoleKind {
    /// An id. It is compared in the column's own type and shown as text.
    Id,
    /// The column holds a number that keeps the column's own SQL type, both when it is compared and when it is shown.
    Serial,
    /// The scope of an idempotency key: one id made of one or more columns.
    Scope,
    Text,
    /// The idempotency key that is sent to the provider, given as a text or a template.
    ProviderKey,
    Amount,
    Number,
    Time,
    /// The role describes a state of the row, and is configured as values of the status column or as an SQL condition.
    State,
    /// The setting lists status values that occur in the table's rows but are not mapped to a state.
    Words,
    /// A setting whose value is one of these words. It does not name a column.
    Setting(&'static [&'static str]),
    /// The time zone of timestamps that are stored without a zone.
    Zone,
    /// The value is a fixed duration such as "60s", and not the name of a column.
    Duration,
    /// The column role is an SQL condition that a row must meet for the console to read it at all.
    Filter,
    /// The columns of a payment that identify its idempotency record.
    Link,
    /// The value lists the names that the payment service uses for its recovery points.
    Points,
}

impl ColumnRoleKind {
    /// Returns true if the value that is configured for this kind of column role is a column name, and not a status
    /// value or a setting.
    pub fn refers_to_column(self) -> bool {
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
    /// Returns the relation's name as the configuration and the SQL queries write it.
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// Returns the name as a sentence has it.
    pub fn in_words(self) -> String {
        if self == Self::IdempotencyKeys {
            return "idempotency records".to_owned();
        }
        self.as_str().replace('_', " ")
    }
}

/// The value of `from` which says that the payments table also holds the idempotency keys.
pub const KEYS_IN_PAYMENTS_TABLE_MARKER: &str = "@payments";

/// The payment states in which the provider's final response has not been stored yet.
const UNFINISHED_PAYMENT_STATES: &[&str] = &["created", "open", "unknown"];

impl ColumnRoleSource {
    /// Whether the column role is mapped to `column`, or to SQL that mentions `column`.
    fn reads_column(&self, column: &str) -> bool {
        match self {
            Self::One(own) => own == column,
            Self::Sql(sql) | Self::Where(sql) => vet::sql_mentions_column(sql, column),
            Self::Many(_) | Self::Value(_) | Self::Template(_) | Self::Parts(_) => false,
        }
    }

    /// Returns the column names or status values that this mapping entry lists. The result is empty for other kinds of
    /// entry, such as an SQL expression.
    pub fn column_names_or_status_values(&self) -> &[String] {
        match self {
            Self::One(word) => std::slice::from_ref(word),
            Self::Many(words) => words,
            Self::Value(_) | Self::Where(_) | Self::Sql(_) | Self::Template(_) | Self::Parts(_) => {
                &[]
            }
        }
    }
}

impl RelationMapping {
    /// Whether the `from` setting is a SELECT statement instead of the name of a table or view.
    pub(crate) fn is_select(&self) -> bool {
        let mut words = self
            .from
            .trim_start()
            .split(|letter: char| !letter.is_alphanumeric() && letter != '_');
        words
            .next()
            .is_some_and(|word| word.eq_ignore_ascii_case("select"))
    }

    pub fn column_role_source(&self, role: &str) -> Option<&ColumnRoleSource> {
        self.roles.get(role).map(|placed| &placed.source)
    }

    pub fn has_column_role(&self, role: &str) -> bool {
        self.roles.contains_key(role)
    }

    /// Returns the name of the column that fills this role, if the role is mapped to one plain column.
    fn column_name_for_role(&self, role: &str) -> Option<&str> {
        if let ColumnRoleSource::One(column) = self.column_role_source(role)? {
            Some(column)
        } else {
            None
        }
    }

    /// Parses the duration that the table mapping sets for a role of the kind [`ColumnRoleKind::Duration`].
    fn duration_setting(&self, role: &str) -> Option<Seconds> {
        parse_duration_setting(role, self.column_name_for_role(role)?).ok()
    }

    fn has_lease(&self) -> bool {
        self.has_column_role("lease_until") || self.has_column_role("locked_at")
    }

    fn has_unfinished_state_mapping(&self) -> bool {
        UNFINISHED_PAYMENT_STATES
            .iter()
            .any(|state| self.has_column_role(state))
    }
}

impl Mapping {
    /// Returns how many times an order may be paid: once, unless the table mapping says otherwise.
    pub(crate) fn payments_per_order(&self) -> PaymentsAllowedPerOrder {
        let payments = self.tables.get(&Relation::Payments);
        match payments.and_then(|table| table.column_name_for_role("order_paid")) {
            Some("several") => PaymentsAllowedPerOrder::Several,
            Some(_) | None => PaymentsAllowedPerOrder::Once,
        }
    }

    /// Whether a table of this name is mapped, or is read by a mapped SELECT or expression.
    pub fn reads_table(&self, name: &str) -> bool {
        self.tables.values().any(|table| {
            let mut sources = table.roles.values().map(|role| &role.source);
            vet::sql_mentions_column(&table.from, name)
                || sources.any(|source| {
                    !matches!(source, ColumnRoleSource::One(_)) && source.reads_column(name)
                })
        })
    }

    /// Returns how long the service keeps its idempotency records, if the table mapping says that it removes them.
    pub fn record_retention(&self) -> Option<Seconds> {
        self.tables
            .get(&Relation::IdempotencyKeys)?
            .duration_setting("kept_for")
    }

    pub fn paid_state(&self) -> PaidState {
        match self.tables.get(&Relation::Payments) {
            Some(payments) if !payments.has_column_role("succeeded") => PaidState::Unmapped,
            Some(_) | None => PaidState::Known,
        }
    }

    pub fn is_undecided_as_whole(&self) -> bool {
        self.undecided.contains(&UndecidedPart::Whole)
    }

    /// Returns a warning that lists the column roles which `init` guessed and nobody has confirmed.
    pub fn unconfirmed_settings_warning(&self) -> Option<String> {
        let roles = Some(self.not_confirmed.join(", ")).filter(|roles| !roles.is_empty())?;
        Some(format!(
            "These settings in {} were guessed by unstuck init and are not confirmed yet: \
             {roles}",
            self.file
        ))
    }

    /// Returns the entries of `undecided_tables` that the mapping has not settled since.
    pub fn undecided_tables(&self) -> impl Iterator<Item = (Relation, &str)> {
        let bare = |name: &str| name.trim_start_matches("public.").replace('"', "");
        let mut open = Vec::new();
        for (relation, names) in &self.undecided_tables {
            let is_settled = |name: &str| {
                self.tables.get(relation).is_some_and(|mapped| {
                    // A service may keep records in several tables.
                    *relation != Relation::IdempotencyKeys || bare(&mapped.from) == bare(name)
                })
            };
            let names = names.iter().filter(|name| !is_settled(name));
            open.extend(names.map(|name| (*relation, name.as_str())));
        }
        open.into_iter()
    }

    /// Warns about each undecided table. Its rows may show a problem, and no signal counts them.
    pub fn undecided_table_warnings(&self) -> impl Iterator<Item = DataWarning> {
        self.undecided_tables().map(|(relation, name)| DataWarning {
            what: format!("Whether {name} holds {} is NOT KNOWN.", relation.in_words()),
            next: format!(
                "Run unstuck init to map or decline it, or take it out of undecided_tables in {}.",
                self.file
            ),
        })
    }

    /// Warns about unmapped status values. Rows that have one may be stuck, and no signal counts
    /// them.
    pub fn unmapped_status_warnings(&self) -> impl Iterator<Item = DataWarning> {
        self.tables.values().filter_map(|table| {
            let ColumnSourceWithConfigLine { source, line } = table
                .roles
                .get("not_named")
                .filter(|role| !role.source.column_names_or_status_values().is_empty())?;
            Some(DataWarning {
                what: format!(
                    "The meaning of status {} in {} is NOT KNOWN.",
                    source.column_names_or_status_values().join(", "),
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

    /// Sets the provider of all payments and idempotency records whose tables have no provider column.
    pub fn set_default_provider(&mut self, name: &str) {
        for relation in [Relation::Payments, Relation::IdempotencyKeys] {
            if let Some(table) = self.tables.get_mut(&relation) {
                let only = ColumnSourceWithConfigLine {
                    source: ColumnRoleSource::Value(name.to_owned()),
                    line: table.line,
                };
                table.roles.entry("provider".to_owned()).or_insert(only);
            }
        }
    }

    /// Whether the payment row carries its own idempotency key.
    pub fn is_idempotency_key_on_payment_row(&self) -> bool {
        self.tables
            .get(&Relation::IdempotencyKeys)
            .is_some_and(|table| table.from == KEYS_IN_PAYMENTS_TABLE_MARKER)
    }

    /// Returns the header of the configuration section that maps a table, such as `[schemas.shop.tables.payments]`, for
    /// use in messages.
    fn config_section_name(&self, relation: Relation) -> String {
        format!("[schemas.{}.tables.{}]", self.name, relation.as_str())
    }
}

/// Parses a duration setting of a table mapping. `kept_for` may be months, because idempotency records may be kept that
/// long. Every other duration is short.
fn parse_duration_setting(role: &str, text: &str) -> Result<payments::time::Seconds, String> {
    if role == "kept_for" {
        payments::setting::parse_duration_with_months(text)
    } else {
        payments::setting::parse_duration(text)
    }
}
