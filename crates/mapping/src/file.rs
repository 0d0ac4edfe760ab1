//! `[schemas.NAME]` of a configuration, and those of its mistakes that need no database.

mod application;
mod finish;
mod schema;
mod table;

use std::collections::BTreeMap;

use payments::undecided::UndecidedPart;
use schemars::JsonSchema;
use serde::Deserialize;
use tomlfile::Place;

use super::{Mapping, PlanCacheMode, Relation};

pub use application::MAX_COMMAND_TIMEOUT;

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct MappingSection {
    /// One section for each relation that you map. Map `payments`, `idempotency_keys` or both.
    #[schemars(schema_with = "schema::tables")]
    tables: BTreeMap<Relation, BTreeMap<String, table::WrittenRole>>,
    /// The changes that a resume writes to your tables, or the step by which your application records a payment.
    /// Default: decisions wait for your service.
    finish: Option<finish::FinishSection>,
    /// The roles that `unstuck init --yes` guessed. The first screen and `unstuck check` show them until you remove
    /// them from this list.
    #[serde(default)]
    not_confirmed: Vec<String>,
    /// With `mapping`, the mapping disagrees with older payments and nobody has said why. Every alarm is then NOT KNOWN,
    /// no refund is named, and `finish` is refused. The entries `payments.from`, `payments.status`, `payments.amount`,
    /// `payments.order_id` and `orders.paid` withhold only the findings that depend on that part.
    #[serde(default)]
    undecided: Vec<UndecidedPart>,
    /// The tables that may hold a relation, such as `orders` or `refunds`, and that `unstuck init` could not map. Alarms
    /// are raised, but nothing is reported as OK until you map each relation or remove it here.
    #[serde(default)]
    #[schemars(with = "BTreeMap<String, Vec<String>>")]
    undecided_tables: BTreeMap<Relation, Vec<String>>,
    /// Tables that a resume need not write. Listing a table ends the warning that your service writes it when it
    /// finishes a payment, or that it looks like an unmapped store of idempotency keys. `SCHEMA.*` names all tables of
    /// a schema.
    #[serde(default)]
    ignored_tables: Vec<String>,
    /// Columns, as `TABLE.COLUMN`, in which a resume may differ from your service. A rehearsal still lists such a
    /// difference, but counts the payment as agreeing with your service.
    #[serde(default)]
    accepted_differences: Vec<String>,
    /// With `kept`, PostgreSQL plans each poll query once. Use it only after you have measured that this is faster on
    /// your tables.
    #[serde(default)]
    plans: PlanCacheMode,
}

/// `file` is the configuration's name in later messages.
pub fn mappings(
    file: &str,
    sections: BTreeMap<String, MappingSection>,
    at: &Place<'_>,
) -> Vec<Mapping> {
    let mapping = |(name, section): (String, MappingSection)| {
        section.into_mapping(file, &name, &at.key(&name))
    };
    sections.into_iter().map(mapping).collect()
}

impl MappingSection {
    fn into_mapping(self, file: &str, name: &str, at: &Place<'_>) -> Mapping {
        let is_column = |name: &String| {
            let parts = name.rsplit_once('.');
            parts.is_some_and(|(table, column)| !table.is_empty() && !column.is_empty())
        };
        if !self.accepted_differences.iter().all(is_column) {
            at.key("accepted_differences")
                .report("must list columns as TABLE.COLUMN, or whole rows as TABLE.*");
        }
        let tables = self.tables.into_iter().map(|(relation, roles)| {
            let at = at.key("tables").key(relation.as_str());
            (relation, table::relation_mapping(relation, roles, &at))
        });
        let mut mapping = Mapping {
            name: name.to_owned(),
            file: file.to_owned(),
            tables: tables.collect(),
            finish: None,
            plans: self.plans,
            not_confirmed: self.not_confirmed,
            undecided: self.undecided.into_iter().collect(),
            undecided_tables: self.undecided_tables,
            ignored_tables: self.ignored_tables,
            accepted_differences: self.accepted_differences,
        };
        for (line, what) in table::find_missing_column_role_errors(&mapping) {
            at.report_on_line(line, what);
        }
        mapping.finish = self
            .finish
            .map(|finish| finish.into_config(&mapping, &at.key("finish")));
        if let (Some(_), Some(part)) = (&mapping.finish, mapping.undecided.first()) {
            at.key("undecided").report(format!(
                "no payment can be finished while `{part}` is undecided. Correct what is wrong, and take it out of `undecided`"
            ));
        }
        mapping
    }
}
