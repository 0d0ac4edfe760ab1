//! Takes what the file says as a person's answers, so that a second `init` neither asks for it nor works against it.

use std::collections::BTreeSet;

use mapping::{ColumnRoleSource, Mapping, Relation, RelationMapping};
use payments::undecided::UndecidedPart;
use rehearsal::footprint::table::names_table;
use toml_edit::DocumentMut;

use crate::infer::field::ParentTable;
use crate::write::offered::Offered;
use crate::{Basis, DiscoveredDatabase, ProposedTableMapping};

/// The roles that are put together with other tables' columns only when the mapping is written.
const ASSEMBLED_ROLES: &[&str] = &[
    "id",
    "order_id",
    "provider",
    "amount",
    "created_at",
    "record",
];

#[derive(Debug, Clone, Default)]
pub struct EarlierRun {
    mapping: Option<Mapping>,
    /// The roles that are in the file and are still guesses.
    guesses: BTreeSet<String>,
    removed: BTreeSet<String>,
}

impl EarlierRun {
    /// `mapping` is the one that `text` holds.
    pub fn read(text: &str, mapping: Option<&Mapping>) -> Self {
        mapping
            .and_then(|mapping| Self::compare(text, mapping))
            .unwrap_or_default()
    }

    fn compare(text: &str, mapping: &Mapping) -> Option<Self> {
        let (offered, _) = Offered::split_off(text, &mapping.name);
        let document: DocumentMut = text.parse().ok()?;
        let tables = document.get("schemas")?.get(&mapping.name)?.get("tables")?;
        let mut removed: BTreeSet<String> = offered.roles().cloned().collect();
        if offered.is_empty() {
            removed.extend(["idempotency_keys.from", "outbox.from"].map(str::to_owned));
            // An `order_id` without its table shows that the table was left out on purpose.
            let order = tables
                .get("payments")
                .and_then(|payments| payments.get("order_id"));
            removed.extend(order.map(|_| "orders.from".to_owned()));
        }
        removed.retain(|name| {
            let (table, role) = name.split_once('.').unwrap_or_default();
            tables
                .get(table)
                .and_then(|section| section.get(role))
                .is_none()
        });
        let guesses = mapping
            .not_confirmed
            .iter()
            .filter(|role| offered.is_empty() || offered.is_untouched_guess(role, tables));
        Some(Self {
            mapping: Some(mapping.clone()),
            guesses: guesses.cloned().collect(),
            removed,
        })
    }

    /// Whether the file has a mapping at all.
    pub fn has_mapping(&self) -> bool {
        self.mapping.is_some()
    }

    /// Takes the file's table of payments as an answer, and returns whether that is another one than was proposed.
    pub fn answer_payments_table(&self, found: &mut DiscoveredDatabase) -> bool {
        let Some(written) = self.settled_table(Relation::Payments) else {
            return false;
        };
        let proposed = found.proposal.payments.as_ref();
        if proposed.is_some_and(|payments| names_table(&written.from, &payments.from)) {
            return false;
        }
        let mut names = found.tables.iter().map(|table| &table.written);
        let Some(name) = names.find(|name| names_table(&written.from, name)).cloned() else {
            return false;
        };
        found.answer_payments_table(Some(&name));
        true
    }

    pub fn has_orders(&self) -> bool {
        self.settled_table(Relation::Orders).is_some()
    }

    fn settled_table(&self, relation: Relation) -> Option<&RelationMapping> {
        if self
            .guesses
            .contains(&format!("{}.from", relation.as_str()))
        {
            return None;
        }
        self.mapping.as_ref()?.tables.get(&relation)
    }

    /// Lays the file over the proposal. Answers of this run stay.
    pub fn apply_to(&self, found: &mut DiscoveredDatabase) {
        found.declined.extend(self.removed.iter().cloned());
        let proposal = &mut found.proposal;
        if found.declined.contains("idempotency_keys.from") {
            proposal.remove_idempotency_link();
            proposal.records = None;
        }
        if found.declined.contains("outbox.from") {
            proposal.outbox = None;
        }
        for (relation, proposed) in [
            (Relation::Payments, &mut proposal.payments),
            (Relation::IdempotencyKeys, &mut proposal.records),
        ] {
            let Some(proposed) = proposed else {
                continue;
            };
            proposed.entries.retain(|entry| {
                !found
                    .declined
                    .contains(&format!("{}.{}", relation.as_str(), entry.role))
            });
            self.adopt_settings(relation, proposed);
        }
        self.adopt_order_reference(found);
        if let Some((order, written)) = found
            .related
            .order
            .as_mut()
            .zip(self.settled_table(Relation::Orders))
            && order
                .status
                .as_ref()
                .map(|status| ColumnRoleSource::One(status.name.clone()))
                .as_ref()
                == written.column_role_source("status")
            && let Some(paid @ ColumnRoleSource::Many(_)) = written.column_role_source("paid")
        {
            order.paid = Some(paid.clone());
        }
    }

    /// Follows the file to its orders where no foreign key leads there.
    fn adopt_order_reference(&self, found: &mut DiscoveredDatabase) -> Option<()> {
        let written = self.settled_table(Relation::Orders)?;
        let (table, payments) = found.mapped_payments_table()?;
        let orders = found
            .unmapped_tables()
            .find(|table| names_table(&written.from, &table.written))?;
        let target = orders.column(
            written
                .column_role_source("id")?
                .column_names_or_status_values()
                .first()?,
        )?;
        let column = table.column(payments.column("order_id")?)?;
        if !table.is_foreign_key_column(column) && column.kind() == target.kind() {
            let parent = ParentTable {
                column,
                table: orders,
                target,
                scope: Vec::new(),
                prefix: None,
            };
            found.answer_order_reference(parent.as_foreign_key());
        }
        Some(())
    }

    fn adopt_settings(&self, relation: Relation, proposed: &mut ProposedTableMapping) {
        let Some(written) = self
            .mapping
            .as_ref()
            .and_then(|mapping| mapping.tables.get(&relation))
        else {
            return;
        };
        if self.settled_table(relation).is_some() {
            proposed.basis = Basis::Answered;
        }
        for (role, ..) in relation.column_roles() {
            let Some(source) = written.column_role_source(role) else {
                continue;
            };
            let is_answered = proposed
                .field_mapping_for_role(role)
                .is_some_and(|entry| entry.basis == Basis::Answered);
            // A status that was left undecided must not get back the state that its name suggests.
            let is_undecided = self
                .mapping
                .as_ref()
                .is_some_and(|mapping| mapping.undecided.contains(&UndecidedPart::Status));
            if is_answered
                || (*role == "not_named" && !is_undecided)
                || self
                    .guesses
                    .contains(&format!("{}.{role}", relation.as_str()))
            {
                continue;
            }
            if let ColumnRoleSource::Many(statuses) = source {
                proposed.unnamed.retain(|status| !statuses.contains(status));
            }
            let is_assembled =
                ASSEMBLED_ROLES.contains(role) && !matches!(source, ColumnRoleSource::One(_));
            if is_assembled || !names_table(&written.from, &proposed.from) {
                proposed.prove(role);
                continue;
            }
            proposed.answer(role, source.clone());
        }
    }
}
