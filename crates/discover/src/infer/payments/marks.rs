//! Finds what shows that a payment is paid, in a table that has neither a status nor a flag that says so.
//!
//! The mark may be a column that is filled in later, or a row of a ledger. The provider's charges decide.

use std::cmp::Reverse;

use mapping::ColumnRoleSource;

use super::Payments;
use super::pairs::Pair;
use crate::infer::basis::{Basis, Candidate, Claim};
use crate::infer::field;
use crate::infer::names::lexicon::WordMeaning as S;
use crate::infer::names::{identity, means_any};
use crate::infer::orders::reference::{amount_columns, common_prefix};
use crate::infer::proposal::ProposedTableMapping;
use crate::sample::catalogue::{CatalogueColumn, ColumnTypeKind, Table, quote_sql_literal};
use crate::sample::row::{self, Row};
use crate::sample::{Missing, Sample, Sampled};

/// The maximum number of tables whose rows are searched for the payments' ids.
const MAX_LEDGERS: usize = 24;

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

    fn count_among(&self, pairs: &[&Pair]) -> usize {
        let marked = pairs
            .iter()
            .filter(|pair| self.rows.get(pair.row) == Some(&true));
        marked.count()
    }

    pub fn candidate(&self) -> Candidate {
        Candidate::new(
            &self.label,
            format!("{} of {} payments", self.count(), self.rows.len()),
        )
    }

    /// Maps the payments with this mark as paid, and the others as open unless they have ended in another way.
    pub fn map(&self, payments: &mut ProposedTableMapping, basis: Basis) {
        payments.remove_field_mapping("open");
        for claim in self.claims(payments, basis) {
            payments.set_field_mapping(claim.role, claim.source, claim.basis);
        }
    }

    fn claims(&self, payments: &ProposedTableMapping, basis: Basis) -> Vec<Claim> {
        let paid = Claim::new(
            "succeeded",
            ColumnRoleSource::Where(self.condition.clone()),
            basis,
        );
        if self.condition == EVERY_ROW {
            return vec![paid];
        }
        let mut open = vec![format!("({}) IS NOT TRUE", self.condition)];
        for state in ["refunded", "failed"] {
            if let Some(entry) = payments.field_mapping_for_role(state)
                && let ColumnRoleSource::Where(condition) = &entry.source
            {
                open.push(format!("({condition}) IS NOT TRUE"));
            }
        }
        vec![
            paid,
            Claim::new("open", ColumnRoleSource::Where(open.join(" AND ")), basis),
        ]
    }

    /// A condition that a person has written.
    pub fn typed(condition: String) -> Self {
        Self::new(condition.clone(), condition)
    }

    pub(crate) fn every_row() -> Self {
        Self::new("every row is paid".to_owned(), EVERY_ROW.to_owned())
    }
}

/// Returns the marks that some sampled payments have and no unpaid one. There are none if the payments have a status or a
/// state `succeeded` already.
pub(crate) fn find(sample: &Sample, payments: &Payments) -> Sampled<Vec<PaidMark>> {
    let table = &payments.table;
    if payments.mapping.has("status") || payments.mapping.has("succeeded") {
        return Ok(Vec::new());
    }
    let columns = table.columns.iter();
    let mut marks: Vec<PaidMark> = columns
        .filter_map(|column| mark_in_column(table, column))
        .collect();
    let mut ledgers: Vec<&Table> = sample
        .tables
        .iter()
        .filter(|other| may_be_ledger(other, table))
        .collect();
    ledgers.sort_by_key(|ledger| !ledger.refers_to(table));
    ledgers.truncate(MAX_LEDGERS);
    let entries = Missing::gather(ledgers.iter().map(|ledger| sample.newest_rows(ledger)))?;
    for (ledger, entries) in ledgers.into_iter().zip(entries) {
        let mark = mark_in_ledger(table, &payments.rows, ledger, entries);
        marks.extend(mark.map(|mark| PaidMark {
            needs_answer: is_log(ledger),
            ..mark
        }));
    }
    marks.push(PaidMark::every_row());

    let mut marks = Missing::gather(marks.into_iter().map(|mark| {
        let rows = sample.test(table, &payments.rows, &mark.condition)?;
        Ok(PaidMark { rows, ..mark })
    }))?;
    let unpaid: Vec<&Pair> = payments.pairs.unpaid().collect();
    marks.retain(|mark| {
        (mark.count() > 0 || mark.condition == EVERY_ROW) && mark.count_among(&unpaid) == 0
    });
    Ok(marks)
}

/// Claims the mark that most charged payments have.
pub(crate) fn claims(payments: &Payments) -> Vec<Claim> {
    let pairs = &payments.pairs;
    let charged: Vec<&Pair> = pairs.iter().filter(|pair| !pair.is_unpaid()).collect();
    let has_unpaid = pairs.unpaid().next().is_some();
    let all_have_ids = pairs.rows_without_id().next().is_none();
    let fitting = payments
        .marks
        .iter()
        .filter(|mark| mark.count_among(&charged) * 2 > charged.len());
    // A stuck payment is charged and lacks the mark, so one that every row has is the last choice.
    let best = fitting
        .clone()
        .filter(|mark| !mark.needs_answer && (mark.condition != EVERY_ROW || all_have_ids))
        .min_by_key(|mark| {
            (
                mark.count() == mark.rows.len(),
                mark.condition != EVERY_ROW,
                Reverse(mark.count_among(&charged)),
            )
        });
    let Some(best) = best else {
        return Vec::new();
    };
    let has_rival = fitting.clone().any(|mark| mark.rows != best.rows);
    let (basis, verb) =
        if has_unpaid && !has_rival && best.count_among(&charged) >= MIN_CHARGED_ROWS {
            (Basis::Proven, "show")
        } else {
            (Basis::Guess, "suggest")
        };
    let mut claims = best.claims(&payments.mapping, basis);
    if let Some(paid) = claims.first_mut() {
        paid.evidence = Some(format!(
            "The charges {verb} what marks a payment as paid: {}.",
            best.label
        ));
    }
    claims
}

fn mark_in_column(table: &Table, column: &CatalogueColumn) -> Option<PaidMark> {
    let says_done = means_any(&column.name, &[S::Processed, S::Received]);
    let is_later_time =
        column.is_time() && !means_any(&column.name, &[S::Created, S::Updated, S::Until]);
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

/// Whether a table is named like a log of messages or events.
pub(crate) fn is_log(table: &Table) -> bool {
    means_any(&table.name, &[S::Webhook, S::Outbox, S::Inbox])
        || (means_any(&table.name, &[S::Event, S::Log]) && amount_columns(table).next().is_none())
}

fn may_be_ledger(other: &Table, payments: &Table) -> bool {
    other.written != payments.written
        && !payments.refers_to(other)
        && !other.name.to_lowercase().contains("refund")
        && (other.refers_to(payments) || amount_columns(other).next().is_some())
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
        let values = row::distinct_texts(payments, &id.name);
        if values.len() * 2 <= row::texts(payments, &id.name).flatten().count() {
            continue;
        }
        for column in ledger
            .columns
            .iter()
            .filter(|column| !ledger.is_foreign_key_column(column))
        {
            let texts = row::distinct_texts(entries, &column.name);
            let is_named_after = |prefix: &str| {
                let rests = texts.iter().filter_map(|text| text.strip_prefix(prefix));
                rests.filter(|rest| values.contains(*rest)).count() >= MIN_CHARGED_ROWS
            };
            // Row numbers of different tables overlap.
            let is_telling = id.kind() != ColumnTypeKind::Whole
                || means_any(&column.name, &[S::Payment, S::Reference]);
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
