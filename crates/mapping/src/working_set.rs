//! The subsets of a table that a template may ask for, and which of them no index finds.
//!
//! A template writes `{payments: open}` where it needs only those rows, and keeps its own conditions. Where an index
//! finds them, that is the table itself. Elsewhere the store finds their keys once, and every statement reads by key.

use std::collections::{BTreeMap, BTreeSet};

use payments::time::Seconds;
use strum::VariantArray as _;

use crate::catalog::CatalogColumn;
use crate::database::Database;
use crate::indexes::{SMALL_TABLE_SCAN_COST, parse_seq_scan_line};
use crate::profile::SchemaInstallLevel;
use crate::relation::MappedRelation;
use crate::schema::column_sql;
use crate::statement::Checked;
use crate::template::QueryTemplates;
use crate::{Relation, Schema};

const RELATIONS: [Relation; 2] = [Relation::Payments, Relation::IdempotencyKeys];

/// A way of finding rows, which an index may serve.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::EnumString, strum::VariantArray,
)]
#[strum(serialize_all = "snake_case")]
pub enum Search {
    Open,
    Created,
    Changed,
    Charge,
    /// The payments of a record.
    Link,
}

/// The rows of a table that one place in a template needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rows {
    Open,
    /// Those created between `$1` and `$2`.
    Created,
    /// Those created or changed between `lead` before `$1`, and `$2`.
    Changed {
        lead: Seconds,
    },
    /// Those of the last three days, back to the `most`th paid one. With fewer than `least`, older ones are needed too.
    Newest {
        least: usize,
        most: usize,
    },
    /// Those that store a charge of the operations that are being read.
    SameCharge,
    /// Those that may repeat the purchase of an operation that is being read.
    Later,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Subset {
    pub relation: Relation,
    pub rows: Rows,
}

impl Subset {
    /// Parses a placeholder such as `payments: changed 300`.
    pub(crate) fn parse(place: &str) -> Option<Self> {
        let (relation, rows) = place.split_once(": ")?;
        let rows = match rows.split_once(' ').unwrap_or((rows, "")) {
            ("open", "") => Rows::Open,
            ("created", "") => Rows::Created,
            ("changed", "") => Rows::Changed { lead: Seconds(0) },
            ("changed", lead) => Rows::Changed {
                lead: Seconds(lead.parse().ok()?),
            },
            ("newest", range) => {
                let (least, most) = range.split_once(" to ")?;
                Rows::Newest {
                    least: least.parse().ok()?,
                    most: most.parse().ok()?,
                }
            }
            ("same", "charge") => Rows::SameCharge,
            ("later", "") => Rows::Later,
            _ => return None,
        };
        let relation = relation.parse().ok()?;
        RELATIONS
            .contains(&relation)
            .then_some(Self { relation, rows })
    }

    pub(crate) fn search(self) -> Search {
        match self.rows {
            Rows::Open => Search::Open,
            Rows::Created | Rows::Newest { .. } | Rows::Later => Search::Created,
            Rows::Changed { .. } => Search::Changed,
            Rows::SameCharge => Search::Charge,
        }
    }
}

/// The statements that find keys. A database that needs none of them has none.
#[derive(Debug, Clone, Default)]
pub struct KeyQueries {
    pub scans: BTreeMap<Relation, Checked>,
    pub operation: Option<Checked>,
    pub related: Option<Checked>,
}

impl KeyQueries {
    pub(crate) fn new(schema: &Schema, templates: &QueryTemplates<'_>) -> Self {
        let render = |name: &str| {
            templates
                .render_file(&format!("working_set/{name}.sql"))
                .ok()
        };
        let mut queries = Self::default();
        for relation in RELATIONS {
            if schema.reads_by_key(relation, Search::Open)
                || schema.reads_by_key(relation, Search::Changed)
            {
                let scan = render(relation.as_str());
                queries.scans.extend(scan.map(|scan| (relation, scan)));
            }
        }
        if !queries.scans.is_empty() {
            queries.operation = render("operation");
        }
        if schema.reads_by_key(Relation::Payments, Search::Charge)
            || schema.reads_by_key(Relation::Payments, Search::Created)
        {
            queries.related = render("related");
        }
        queries
    }
}

impl Schema {
    /// Asks the planner which searches read a whole large table. Citus cannot read its shards by a list of keys.
    pub async fn find_unindexed_searches(&mut self, reading: &mut impl Database) {
        let mut large = RELATIONS.to_vec();
        large.retain(|relation| self.may_be_large(*relation));
        if large.is_empty() || self.is_citus_coordinator() {
            return;
        }
        let probes = QueryTemplates::new(self, SchemaInstallLevel::No)
            .render_file("working_set/indexes.sql");
        let Ok(probes) = probes else { return };
        match reading.plan(&probes).await {
            Ok(plan) => self.unindexed = unindexed_searches(&plan),
            Err(_) if self.shipped_indexes.is_some() => {}
            // A table is locked, which the polls report. Reading by key is right with any indexes.
            Err(_) => {
                for relation in large {
                    let searches = Search::VARIANTS.iter();
                    self.unindexed
                        .extend(searches.map(|search| (relation, *search)));
                }
            }
        }
    }

    fn may_be_large(&self, relation: Relation) -> bool {
        let table = self.catalog_entry_for_relation(relation);
        table.is_some_and(|table| table.may_be_large)
    }

    /// Whether a mapped table may have more than some thousand rows. The catalogue has no size of a view or a SELECT.
    pub fn has_large_table(&self) -> bool {
        RELATIONS.iter().any(|table| self.may_be_large(*table))
    }

    /// Whether the catalogue shows that no mapped relation has more than some thousand rows.
    pub fn has_only_small_tables(&self) -> bool {
        let is_small = |relation: &Relation| {
            let table = self.catalog_entry_for_relation(*relation);
            table.is_some_and(|table| table.is_table && !table.is_remote && !table.may_be_large)
        };
        !self.is_citus_coordinator() && self.mapping.tables.keys().all(is_small)
    }

    /// Whether every mapped table is known to have at most some hundred rows.
    pub fn has_only_tiny_tables(&self) -> bool {
        self.mapping.tables.keys().all(|relation| {
            let table = self.catalog_entry_for_relation(*relation);
            table.is_some_and(|table| table.is_tiny)
        })
    }

    pub fn has_unindexed_search(&self) -> bool {
        !self.unindexed.is_empty()
    }

    /// Whether a search for the rows that store a charge reads a whole large table.
    pub fn scans_for_charges(&self) -> bool {
        self.unindexed
            .iter()
            .any(|(_, search)| *search == Search::Charge)
    }

    pub fn reads_by_key(&self, relation: Relation, search: Search) -> bool {
        self.unindexed.contains(&(relation, search))
            && !self.is_for_functions
            && !self.has_stand_in_rows
            && self.mapped_relation(relation).has_working_set()
    }
}

/// Reads the plan of `indexes.sql`, in which each entry begins with a line such as `CTE open_payments`.
fn unindexed_searches(plan: &[String]) -> BTreeSet<(Relation, Search)> {
    // Many small partitions cost as much as one large table.
    let mut costs: BTreeMap<(Relation, Search), f64> = BTreeMap::new();
    let mut entry = None;
    for line in plan {
        entry = parse_entry_name(line).or(entry);
        if let (Some(entry), Some((_, cost))) = (entry, parse_seq_scan_line(line)) {
            *costs.entry(entry).or_default() += cost;
        }
    }
    costs.retain(|_, cost| *cost > SMALL_TABLE_SCAN_COST);
    costs.into_keys().collect()
}

fn parse_entry_name(line: &str) -> Option<(Relation, Search)> {
    let (search, relation) = line.trim().strip_prefix("CTE ")?.split_once('_')?;
    Some((relation.parse().ok()?, search.parse().ok()?))
}

impl MappedRelation<'_> {
    /// Whether the rows have a unique key, and times that are exact enough to choose them by.
    pub(super) fn has_working_set(&self) -> bool {
        let has_dates = ["created_at", "updated_at"]
            .iter()
            .filter_map(|role| self.column_role_source(role))
            .any(|source| self.column_source_type(source) == "date");
        !has_dates && !self.key_columns().is_empty()
    }

    fn key_columns(&self) -> Vec<&CatalogColumn> {
        let Some(table) = self.schema.catalog_entry_for_relation(self.relation) else {
            return Vec::new();
        };
        let names = table.unique_key.iter();
        names.filter_map(|name| table.column(name)).collect()
    }

    /// Returns the unique key as one value. In JSON its fields are called `f1`, `f2` and so on.
    pub(super) fn row_key_sql(&self) -> String {
        let columns: Vec<String> = self
            .key_columns()
            .iter()
            .map(|column| column_sql(&column.name))
            .collect();
        format!("ROW({})", columns.join(", "))
    }

    /// Returns the text that follows a JSON list of keys in `jsonb_to_recordset(`, and that selects `columns` of those
    /// rows as `found`. OFFSET leaves the planner no other way than one lookup for each key.
    pub(super) fn lookup_sql(&self, columns: &str) -> String {
        let mut fields = Vec::new();
        let mut conditions = Vec::new();
        for (column, place) in self.key_columns().iter().zip(1..) {
            fields.push(format!("f{place} {}", column.declared_type));
            conditions.push(format!("{} = wanted.f{place}", column_sql(&column.name)));
        }
        let keyword = if self.table.has_column_role("only") {
            "AND"
        } else {
            "WHERE"
        };
        format!(
            ") AS wanted ({}) CROSS JOIN LATERAL (SELECT {columns} {} {keyword} {} OFFSET 0) found",
            fields.join(", "),
            self.filtered_from_clause_sql(),
            conditions.join(" AND ")
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_scans_of_small_partitions_add_up() {
        let scan = "->  Seq Scan on pays_1 p  (cost=0.00..30.00 rows=3 width=4)";
        let mut plan = vec!["CTE open_payments"];
        plan.extend([scan; 10]);
        plan.extend(["CTE charge_payments", scan]);
        let plan: Vec<String> = plan.into_iter().map(str::to_owned).collect();
        assert_eq!(
            unindexed_searches(&plan),
            BTreeSet::from([(Relation::Payments, Search::Open)])
        );
    }
}
