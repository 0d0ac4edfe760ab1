//! Finds what shows that a payment is paid, in a table that has neither a status nor a flag that says so.
//!
//! The mark may be a column that is filled in later, or a row of a ledger. The provider's charges decide.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use mapping::ColumnRoleSource;
use payments::evidence::ChargeStatusClass;
use payments::ids::ProviderRef;
use provider::HttpProvider;

use super::basis::{Basis, Candidate};
use super::catalogue::{CatalogueColumn, ColumnTypeKind, Table, quote_sql_literal};
use super::lexicon::WordMeaning as S;
use super::names::name_meanings;
use super::order_reference::{amount_columns, common_prefix};
use super::proposal::ProposedTableMapping;
use super::row::{self, Row};
use super::{DatabaseInspector, DiscoveredDatabase, field, identity};

const SAMPLE_SIZE: usize = 200;

/// The maximum number of tables whose rows are searched for the payments' ids.
const MAX_LEDGERS: usize = 24;

/// The maximum number of charges that are read.
const MAX_CHARGES: usize = 24;

/// The number of charged rows that have to carry a mark.
const MIN_CHARGED_ROWS: usize = 3;

/// The condition of a service that writes a payment only after its charge.
const EVERY_ROW: &str = "true";

/// A condition that may hold for exactly the paid payments.
#[derive(Debug, Clone)]
pub struct PaidMark {
    label: String,
    /// It names the payment's columns without an alias, so that it fits into any query.
    condition: String,
    /// Whether each sampled payment has the mark.
    rows: Vec<bool>,
    /// Whether only a person may choose it. Any optional column can fit a few rows by chance, and a log has the events of
    /// stuck payments too.
    needs_answer: bool,
}

impl PaidMark {
    fn new(label: String, condition: String) -> Self {
        Self {
            label,
            condition,
            rows: Vec::new(),
            needs_answer: false,
        }
    }

    fn count(&self) -> usize {
        self.rows.iter().filter(|has| **has).count()
    }

    fn count_among(&self, positions: &[usize]) -> usize {
        positions
            .iter()
            .filter(|nth| self.rows.get(**nth) == Some(&true))
            .count()
    }

    pub fn candidate(&self) -> Candidate {
        Candidate::new(
            &self.label,
            format!("{} of {} payments", self.count(), self.rows.len()),
        )
    }

    /// Maps the payments with this mark as paid, and the others as open unless they have ended in another way.
    pub fn map(&self, payments: &mut ProposedTableMapping, basis: Basis) {
        payments.set_field_mapping(
            "succeeded",
            ColumnRoleSource::Where(self.condition.clone()),
            basis,
        );
        payments.remove_field_mapping("open");
        if self.condition == EVERY_ROW {
            return;
        }
        let mut open = Vec::new();
        for entry in ["succeeded", "refunded", "failed"]
            .iter()
            .filter_map(|state| payments.field_mapping_for_role(state))
        {
            if let ColumnRoleSource::Where(condition) = &entry.source {
                open.push(format!("({condition}) IS NOT TRUE"));
            }
        }
        payments.set_field_mapping("open", ColumnRoleSource::Where(open.join(" AND ")), basis);
    }

    pub(super) fn every_row() -> Self {
        Self::new("every row is paid".to_owned(), EVERY_ROW.to_owned())
    }
}

/// The marks that the newest payments have, and the provider's id of each payment.
#[derive(Debug, Clone, Default)]
pub struct PaidMarks {
    pub marks: Vec<PaidMark>,
    charges: Vec<Option<String>>,
}

impl DatabaseInspector<'_> {
    /// Returns no marks for payments that have a state `succeeded` or a status already.
    pub(super) async fn find_paid_marks(&self, found: &DiscoveredDatabase) -> PaidMarks {
        let Some((table, payments)) = found.mapped_payments_table() else {
            return PaidMarks::default();
        };
        if ["status", "succeeded"]
            .iter()
            .any(|role| payments.field_mapping_for_role(role).is_some())
        {
            return PaidMarks::default();
        }
        let mut marks: Vec<PaidMark> = table
            .columns
            .iter()
            .filter_map(|column| mark_in_column(table, column))
            .collect();
        let own = self.recent_rows(table).await;
        let mut ledgers: Vec<&Table> = found
            .tables
            .iter()
            .filter(|other| may_be_ledger(other, table))
            .collect();
        ledgers.sort_by_key(|ledger| {
            ledger
                .links
                .iter()
                .all(|link| link.written != table.written)
        });
        for ledger in ledgers.into_iter().take(MAX_LEDGERS) {
            let entries = self.recent_rows(ledger).await;
            let mark = mark_in_ledger(table, &own, ledger, &entries);
            marks.extend(mark.map(|mark| PaidMark {
                needs_answer: is_log(ledger),
                ..mark
            }));
        }
        marks.push(PaidMark::every_row());

        let mut expressions: Vec<String> =
            marks.iter().map(|mark| mark.condition.clone()).collect();
        expressions.extend(payments.mapped_field_sql(table, "provider_ref"));
        let rows = self
            .evaluate_sql_on_newest_rows(
                table,
                &expressions,
                payments.row_filter().unwrap_or("true"),
                SAMPLE_SIZE,
            )
            .await;
        let charges = rows
            .iter()
            .map(|row| row.get(marks.len()).map(str::to_owned))
            .collect();
        for (nth, mark) in marks.iter_mut().enumerate() {
            mark.rows = rows.iter().map(|row| row.is_true(nth)).collect();
        }
        marks.retain(|mark| mark.count() > 0 || mark.condition == EVERY_ROW);
        PaidMarks { marks, charges }
    }

    /// Maps the mark that most charged payments have and no other, and returns a sentence that says so.
    pub(super) async fn prove_paid_mark(
        &self,
        found: &mut DiscoveredDatabase,
        provider: &HttpProvider,
    ) -> Option<String> {
        if !found.lacks_paid_mark() {
            return None;
        }
        let sample = &mut found.paid_marks;
        let (mut charged, mut unpaid, mut without_id) = (Vec::new(), Vec::new(), Vec::new());
        let step = sample.charges.len().div_ceil(MAX_CHARGES).max(1);
        for (nth, id) in sample.charges.iter().enumerate().step_by(step) {
            let Some(id) = id else {
                without_id.push(nth);
                continue;
            };
            match provider
                .inspect_charge(&ProviderRef::new(id), None)
                .await
                .ok()?
            {
                Some(seen)
                    if matches!(
                        seen.charge.class,
                        ChargeStatusClass::Open | ChargeStatusClass::Failed
                    ) =>
                {
                    unpaid.push(nth);
                }
                Some(_) => charged.push(nth),
                None => {}
            }
        }
        if charged.is_empty() && unpaid.is_empty() {
            return None;
        }
        sample.marks.retain(|mark| mark.count_among(&unpaid) == 0);
        let payments = found.proposal.payments.as_mut()?;
        payments.remove_field_mapping("succeeded");
        // A stuck payment is charged and lacks the mark, so one that every row has is the last choice.
        let best = sample
            .marks
            .iter()
            .filter(|mark| !mark.needs_answer)
            .filter(|mark| mark.count_among(&charged) * 2 > charged.len())
            .filter(|mark| mark.condition != EVERY_ROW || without_id.is_empty())
            .min_by_key(|mark| {
                (
                    mark.count() == mark.rows.len(),
                    mark.condition != EVERY_ROW,
                    Reverse(mark.count_among(&charged)),
                )
            })?;
        let has_rival = sample
            .marks
            .iter()
            .any(|mark| mark.rows != best.rows && mark.count_among(&charged) * 2 > charged.len());
        if unpaid.is_empty() || has_rival || best.count_among(&charged) < MIN_CHARGED_ROWS {
            best.map(payments, Basis::Guess);
        } else {
            best.map(payments, Basis::Proven);
        }
        let verb = if payments.is_guess("succeeded") {
            "suggest"
        } else {
            "show"
        };
        let sentence = format!(
            "The charges {verb} what marks a payment as paid: {}.",
            best.label
        );
        Box::pin(self.discover_linked_orders(found)).await;
        Some(sentence)
    }
}

impl DiscoveredDatabase {
    /// Whether the payments have no status, and it is still open what else marks them as paid.
    pub fn lacks_paid_mark(&self) -> bool {
        !self.paid_marks.marks.is_empty()
            && !self.declined.contains("payments.succeeded")
            && self
                .proposal
                .payments
                .as_ref()
                .is_some_and(|payments| payments.is_unsettled("succeeded"))
    }
}

fn mark_in_column(table: &Table, column: &CatalogueColumn) -> Option<PaidMark> {
    let name = name_meanings(&column.name);
    let says_done = [S::Processed, S::Received]
        .iter()
        .any(|sense| name.contains(&Some(*sense)));
    let is_later_time = matches!(
        column.kind(),
        ColumnTypeKind::Instant | ColumnTypeKind::LocalTime
    ) && ![S::Created, S::Updated, S::Until]
        .iter()
        .any(|sense| name.contains(&Some(*sense)));
    if table.holds_provider_ids(column) {
        return Some(PaidMark::new(
            format!("{} is set", column.name),
            format!("{} <> ''", column.written),
        ));
    }
    let mark = if column.kind() == ColumnTypeKind::Bool {
        PaidMark::new(format!("{} is true", column.name), column.written.clone())
    } else if !column.required && (says_done || is_later_time) {
        PaidMark::new(
            format!("{} is set", column.name),
            format!("{} IS NOT NULL", column.written),
        )
    } else {
        return None;
    };
    Some(PaidMark {
        needs_answer: !says_done,
        ..mark
    })
}

fn is_log(table: &Table) -> bool {
    let name = name_meanings(&table.name);
    let has = |sense| name.contains(&Some(sense));
    has(S::Webhook)
        || has(S::Outbox)
        || has(S::Inbox)
        || ((has(S::Event) || has(S::Log)) && amount_columns(table).next().is_none())
}

fn may_be_ledger(other: &Table, payments: &Table) -> bool {
    let is_parent = payments
        .links
        .iter()
        .any(|link| link.written == other.written);
    let is_child = other
        .links
        .iter()
        .any(|link| link.written == payments.written);
    other.written != payments.written
        && !is_parent
        && !other.name.to_lowercase().contains("refund")
        && (is_child || amount_columns(other).next().is_some())
}

/// Finds the column in which a table names payments: by a foreign key, by an id, or in a text such as `payment:12`.
fn mark_in_ledger(
    table: &Table,
    payments: &[Row],
    ledger: &Table,
    entries: &[Row],
) -> Option<PaidMark> {
    let mark = |column: &CatalogueColumn, value: &str| {
        PaidMark::new(
            format!("{}.{} names it", ledger.name, column.name),
            format!(
                "EXISTS (SELECT 1 FROM (SELECT {} AS paid_for FROM {}) l WHERE l.paid_for = {value})",
                column.written, ledger.written
            ),
        )
    };
    let parents = field::parent_tables(ledger, std::slice::from_ref(table));
    if let Some(parent) = parents.iter().find(|parent| parent.scope.is_empty()) {
        return Some(mark(parent.column, &parent.target.written));
    }
    let ids = table
        .columns
        .iter()
        .filter(|id| table.holds_provider_ids(id) || identity::may_be_row_identifier(table, id));
    for id in ids {
        let values: BTreeSet<String> = payments
            .iter()
            .filter_map(|payment| row::column_text(payment, &id.name))
            .collect();
        for column in ledger
            .columns
            .iter()
            .filter(|column| !ledger.is_foreign_key_column(column))
        {
            let is_named_after = |prefix: &str| {
                let texts: BTreeSet<String> = entries
                    .iter()
                    .filter_map(|entry| row::column_text(entry, &column.name))
                    .collect();
                texts
                    .iter()
                    .filter(|text| {
                        text.strip_prefix(prefix)
                            .is_some_and(|rest| values.contains(rest))
                    })
                    .count()
                    >= MIN_CHARGED_ROWS
            };
            // Row numbers of different tables overlap.
            let is_telling = id.kind() != ColumnTypeKind::Whole
                || name_meanings(&column.name)
                    .iter()
                    .flatten()
                    .any(|sense| [S::Payment, S::Reference].contains(sense));
            if is_telling && is_named_after("") {
                if column.kind() == id.kind() {
                    return Some(mark(column, &id.written));
                }
                if column.kind() == ColumnTypeKind::Text {
                    return Some(mark(column, &id.text_sql()));
                }
            }
            let Some(head) = common_prefix(column, entries) else {
                continue;
            };
            // In `stripe:pi_3N…` the id has a prefix of its own.
            let mut prefixes = (1..=head.len()).filter_map(|length| head.get(..length));
            if let Some(prefix) = prefixes.find(|prefix| is_named_after(prefix)) {
                return Some(mark(
                    column,
                    &format!("{} || {}", quote_sql_literal(prefix), id.text_sql()),
                ));
            }
        }
    }
    None
}
