//! Finds what shows that a payment is paid, in a table without a status.
//!
//! The mark may be a flag, a column that is filled in later, or a row of a ledger. The provider's charges decide.

use std::cmp::Reverse;
use vocabulary::{self as names, Topic, mentions};

use mapping::ColumnRoleSource;

use super::Payments;
use super::pairs::Pair;
use super::status::calls_unpaid_rows_paid;
use crate::infer::basis::{Basis, Candidate, Claim};
use crate::infer::conventional::mark_condition;
use crate::infer::field;
use crate::infer::links::may_identify_row;
use crate::infer::proposal::ProposedTableMapping;
use crate::sample::catalogue::{CatalogueColumn, Table};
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
    standing: Standing,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Standing {
    /// It has a conventional name, such as `paid_at`.
    Named,
    Possible,
    /// Only a person may choose it. Any optional column can fit a few rows by chance, and a log has the events of stuck
    /// payments too.
    NeedsAnswer,
}

impl PaidMark {
    fn new(label: String, condition: String) -> Self {
        Self {
            label,
            condition,
            rows: Vec::new(),
            standing: Standing::Possible,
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
            standing: if ledger.is_log() {
                Standing::NeedsAnswer
            } else {
                Standing::Possible
            },
            ..mark
        }));
    }
    marks.push(PaidMark::every_row());

    let mut marks = Missing::gather(marks.into_iter().map(|mark| {
        let rows = sample.test(table, &payments.rows, &mark.condition)?;
        Ok(PaidMark { rows, ..mark })
    }))?;
    let unpaid: Vec<&Pair> = payments.pairs.unpaid().collect();
    marks.retain(|mark| match mark.standing {
        Standing::Named => !calls_unpaid_rows_paid(&payments.pairs, &mark.rows),
        Standing::Possible | Standing::NeedsAnswer => {
            (mark.count() > 0 || mark.condition == EVERY_ROW) && mark.count_among(&unpaid) == 0
        }
    });
    Ok(marks)
}

/// Claims a conventional mark, with the flags and times for the other ends of a payment.
fn named_claims(payments: &Payments, charged: &[&Pair]) -> Option<Vec<Claim>> {
    let mut named = payments
        .marks
        .iter()
        .filter(|mark| mark.standing == Standing::Named);
    let mark = named.find(|mark| charged.is_empty() || mark.count_among(charged) > 0)?;
    let mut mapping = payments.mapping.clone();
    let mut claims = Vec::new();
    for (state, names) in [
        ("refunded", names::REFUNDED_MARK),
        ("failed", names::FAILED_MARK),
    ] {
        if let Some(column) = payments
            .table
            .column_named(names, CatalogueColumn::may_be_mark)
        {
            let claim = Claim::new(
                state,
                ColumnRoleSource::Where(mark_condition(column)),
                Basis::Guess,
            );
            mapping.accept(claim.clone());
            claims.push(claim);
        }
    }
    let basis = if charged.is_empty() {
        Basis::Guess
    } else {
        Basis::Proven
    };
    claims.extend(mark.claims(&mapping, basis));
    Some(claims)
}

/// Claims the mark that most charged payments have.
pub(crate) fn claims(payments: &Payments) -> Vec<Claim> {
    let pairs = &payments.pairs;
    let charged: Vec<&Pair> = pairs.iter().filter(|pair| !pair.is_unpaid()).collect();
    if payments.has_rival_statuses {
        return Vec::new();
    }
    if let Some(claims) = named_claims(payments, &charged) {
        return claims;
    }
    let has_unpaid = pairs.unpaid().next().is_some();
    let all_have_ids = pairs.rows_without_id().next().is_none();
    let fitting = payments
        .marks
        .iter()
        .filter(|mark| mark.count_among(&charged) * 2 > charged.len());
    // A stuck payment is charged and lacks the mark, so one that every row has is the last choice.
    let best = fitting
        .clone()
        .filter(|mark| {
            mark.standing != Standing::NeedsAnswer && (mark.condition != EVERY_ROW || all_have_ids)
        })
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
    let name = &column.name;
    if table.holds_provider_ids(column) {
        return Some(PaidMark::new(
            format!("{name} is set"),
            format!("{} <> ''", column.written),
        ));
    }
    if !column.may_be_mark() || names::CREATED_AT.has(name) || names::UPDATED_AT.has(name) {
        return None;
    }
    let label = format!(
        "{name} is {}",
        if column.is_time() { "set" } else { "true" }
    );
    Some(PaidMark {
        standing: if names::PAID_MARK.has(name) {
            Standing::Named
        } else {
            Standing::NeedsAnswer
        },
        ..PaidMark::new(label, mark_condition(column))
    })
}

fn may_be_ledger(other: &Table, payments: &Table) -> bool {
    other.written != payments.written
        && !payments.refers_to(other)
        && !mentions(&other.name, &[Topic::Refund])
        && (other.refers_to(payments) || other.number_columns().next().is_some())
}

/// Finds the column in which a table names payments: by a foreign key, or by an id that is no row number.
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
        .filter(|id| table.holds_provider_ids(id) || may_identify_row(table, id));
    for id in ids {
        let values = row::distinct_texts(payments, &id.name);
        if values.len() * 2 <= row::texts(payments, &id.name).flatten().count() {
            continue;
        }
        let column = ledger.columns.iter().find(|column| {
            column.kind() == id.kind()
                && (!id.is_whole() || names::PAYMENT_ID.has(&column.name))
                && !ledger.is_foreign_key_column(column)
                && row::distinct_texts(entries, &column.name)
                    .intersection(&values)
                    .count()
                    >= MIN_CHARGED_ROWS
        });
        if let Some(column) = column {
            return Some(mark(column, &id.written));
        }
    }
    None
}
