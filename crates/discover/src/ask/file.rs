//! Takes the mapping of a file as a person's answers, so that a second `init` describes it and adds no guess to it.

use mapping::{ColumnRoleSource, KEYS_IN_PAYMENTS_TABLE_MARKER, Relation, RelationMapping};
use rehearsal::footprint::table::names_table;

use super::Answers;
use crate::infer::basis::Basis;
use crate::infer::field::ParentTable;
use crate::infer::proposal::{IDEMPOTENCY_KEY_SQL_FIELD, OpenTable, ProposedTableMapping};
use crate::sample::Sample;
use crate::sample::catalogue::{CatalogueForeignKey, Table};

/// The roles that only the provider's charges show. A file that was written without a provider gets them later.
pub(crate) const SHOWN_BY_CHARGES: [&str; 3] = ["reference", "provider_account", "provider_key"];

impl Answers {
    pub fn has_file(&self) -> bool {
        self.file.is_some()
    }

    /// Whether the file's payments come from anything but one table.
    pub fn selects_payments(&self, sample: &Sample) -> bool {
        self.section(Relation::Payments).is_some()
            && self.table_in_file(Relation::Payments, sample).is_none()
    }

    fn section(&self, relation: Relation) -> Option<&RelationMapping> {
        self.file.as_ref()?.tables.get(&relation)
    }

    /// Whether the file lacks a role, such as `payments.currency`, and no correction asks for it.
    pub(super) fn file_leaves_out(&self, name: &str) -> bool {
        let (table, role) = name.split_once('.').unwrap_or_default();
        if !self.has_file() || self.reopened().contains(name) {
            return false;
        }
        match table
            .parse()
            .ok()
            .and_then(|relation| self.section(relation))
        {
            None => !self.reopened().contains(&format!("{table}.from")),
            Some(_)
                if role == IDEMPOTENCY_KEY_SQL_FIELD
                    && self.reopened().contains("payments.record") =>
            {
                false
            }
            Some(section) => {
                role != "from"
                    && !section.roles.contains_key(role)
                    && !SHOWN_BY_CHARGES.contains(&role)
            }
        }
    }

    pub(super) fn table_in_file<'s>(
        &self,
        relation: Relation,
        sample: &'s Sample,
    ) -> Option<&'s Table> {
        let from = &self.section(relation)?.from;
        if from == KEYS_IN_PAYMENTS_TABLE_MARKER {
            return self.table_in_file(Relation::Payments, sample);
        }
        sample
            .tables
            .iter()
            .find(|table| names_table(from, &table.written))
    }

    /// Follows the file to its orders, where no foreign key may lead.
    pub(super) fn order_reference_in_file(
        &self,
        table: &Table,
        sample: &Sample,
    ) -> Option<CatalogueForeignKey> {
        let column_of = |relation, role| {
            self.section(relation)?
                .column_role_source(role)?
                .column_names_or_status_values()
                .first()
        };
        let orders = self.table_in_file(Relation::Orders, sample)?;
        let column = table.column(column_of(Relation::Payments, "order_id")?)?;
        let target = orders.column(column_of(Relation::Orders, "id")?)?;
        let parent = ParentTable {
            column,
            table: orders,
            target,
            scope: Vec::new(),
        };
        (table.referenced_column(column, orders).is_none() && column.kind() == target.kind())
            .then(|| parent.as_foreign_key())
    }

    /// A line under `not_confirmed` stays a guess, unless the values now prove that very line.
    pub(super) fn apply_file(&self, relation: Relation, mapping: &mut ProposedTableMapping) {
        let (Some(file), Some(section)) = (&self.file, self.section(relation)) else {
            return;
        };
        if section.from != KEYS_IN_PAYMENTS_TABLE_MARKER
            && !names_table(&section.from, &mapping.from)
        {
            return;
        }
        let is_guess = |role| {
            file.not_confirmed
                .contains(&format!("{}.{role}", relation.as_str()))
        };
        mapping.basis = if is_guess("from") {
            Basis::Guess
        } else {
            Basis::Answered
        };
        let roles = relation.column_roles().iter().map(|(role, ..)| *role);
        for role in roles.chain([IDEMPOTENCY_KEY_SQL_FIELD]) {
            let Some(source) = section.column_role_source(role) else {
                continue;
            };
            // An id that is joined with its tenant is put together only when the mapping is written.
            if role == "order_id"
                && matches!(source, ColumnRoleSource::Sql(_))
                && self.section(Relation::Orders).is_some()
            {
                continue;
            }
            let known = mapping
                .field_mapping_for_role(role)
                .filter(|known| known.source == *source);
            let basis = match known {
                _ if !is_guess(role) => Basis::Answered,
                Some(known) => known.basis,
                None => Basis::Guess,
            };
            mapping.impose(role, source.clone(), basis);
        }
    }

    pub(super) fn open_tables_in_file(&self) -> Option<Vec<OpenTable>> {
        let listed = self.file.as_ref()?.undecided_tables();
        let open = listed.map(|(relation, name)| OpenTable {
            name: name.to_owned(),
            relation,
            evidence: "the file lists it as undecided".to_owned(),
        });
        Some(open.collect())
    }
}
