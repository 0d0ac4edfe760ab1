//! Finds the status and what its values mean, by comparing the rows whose charges succeeded with the others.

use std::collections::BTreeMap;

use mapping::{ColumnRoleSource, Relation};

use super::history::{self, History, RECORDED_STATES};
use super::named_columns::{self, MAPPED_STATE_NAMES};
use super::pairs::{MAX_KINDS, Pairs};
use super::{Payments, counted_by};
use crate::ask::Answers;
use crate::infer::basis::Basis::{self, Answered, Guess, Proven};
use crate::infer::names::lexicon::WordMeaning as S;
use crate::infer::names::{means_any, name_meanings, roles, scoring};
use crate::infer::proposal::ProposedTableMapping;
use crate::infer::states::MappedPaymentState::{self, Failed, Open, Refunded, Succeeded};
use crate::infer::states::{is_authorisation_hold_status, may_mean_refunded};
use crate::sample::catalogue::{CatalogueColumn, ColumnTypeKind, ObservedValue};
use crate::sample::charges::Outcome;
use crate::sample::place::Place;
use crate::sample::row;
use crate::sample::{Sample, Sampled};

/// The number of paid charges from which a status that no name explains is proven.
const MIN_PAID_CHARGES: usize = 3;

/// The mapping with its states, and the column that they are values of.
pub(crate) struct States {
    mapping: ProposedTableMapping,
    column: Option<CatalogueColumn>,
    evidence: Vec<String>,
}

impl States {
    pub fn apply(self, payments: &mut Payments, answers: &Answers) {
        payments.mapping = self.mapping;
        payments.evidence.extend(self.evidence);
        answers.apply(Relation::Payments, &mut payments.mapping);
        let Some(status) = self.column else {
            return;
        };
        let mut columns = payments.table.columns.iter_mut();
        if let Some(column) = columns.find(|column| column.written == status.written) {
            *column = status;
        }
    }
}

/// Whether the name of a status leaves its meaning open.
pub(crate) fn is_unclear(mapping: &ProposedTableMapping, word: &str) -> bool {
    let is_in = |state| {
        mapping
            .mapped_values(state)
            .iter()
            .any(|known| known == word)
    };
    mapping.unnamed.iter().any(|known| known == word)
        || (is_in("failed") && may_mean_refunded(word))
        || (!mapping.has("succeeded") && is_authorisation_hold_status(word))
}

/// Whether it takes the charges of more rows to know the states.
pub(crate) fn is_in_doubt(payments: &Payments) -> bool {
    let mapping = &payments.mapping;
    let status = mapping
        .column("status")
        .and_then(|name| payments.table.column(name));
    let mut words = status.iter().flat_map(|status| &status.seen);
    let has_paid_rows = words
        .clone()
        .any(|seen| mapping.mapped_values("succeeded").contains(&seen.word));
    !payments.pairs.is_empty()
        && mapping.basis_of("succeeded") != Some(Answered)
        && (mapping.is_unsettled("status")
            || !has_paid_rows
            || words.any(|seen| is_unclear(mapping, &seen.word)))
}

/// Tries the columns that are named like a status, then named flags and times, and then every column with few values.
pub(crate) fn find(sample: &Sample, payments: &Payments, answers: &Answers) -> Sampled<States> {
    let (table, mapping) = (&payments.table, &payments.mapping);
    let as_named = States {
        mapping: mapping.clone(),
        column: None,
        evidence: Vec::new(),
    };
    let is_condition = mapping.has("succeeded") && mapping.column("status").is_none();
    if is_condition && mapping.basis_of("succeeded") == Some(Answered) {
        return Ok(as_named);
    }

    if answers.declines("payments.status") {
        return Ok(find_named_flags(sample, payments)?.unwrap_or(as_named));
    }

    let mut names = scoring::candidate_columns(&roles::STATUS_COLUMN_RULES, table);
    names.retain(|name| {
        mapping.field_mapped_to_column(name).is_none()
            && mapping.basis_of("status") != Some(Answered)
    });
    let names = mapping
        .column("status")
        .into_iter()
        .chain(names.iter().map(String::as_str));
    let mut readings: Vec<Reading> = names
        .filter_map(|name| Some(Reading::of_column(payments, table.column(name)?)))
        .collect();
    let fitting = readings.iter().filter(|reading| reading.fits).count();
    if fitting > 0 {
        readings.retain(|reading| reading.fits);
        let basis = if fitting == 1 { Proven } else { Guess };
        return Ok(readings.swap_remove(0).into_states(basis, mapping));
    }
    readings.truncate(usize::from(mapping.column("status").is_some()));
    let named = readings.pop();
    // Most of a young shop's charges may be stuck, so a status that has been paid at all is kept.
    let is_kept = payments.pairs.is_empty()
        || mapping.basis_of("status") == Some(Answered)
        || named
            .as_ref()
            .is_some_and(|named| named.is_paid.contains(&true));
    let named = named.map_or(as_named, |named| named.into_states(Guess, mapping));
    if is_kept {
        return Ok(named);
    }
    if let Some(flags) = find_named_flags(sample, payments)? {
        return Ok(flags);
    }
    Ok(find_unnamed(sample, payments)?.unwrap_or(named))
}

/// A flag such as `success`, or a time such as `captured_at`, is proven by the charges of the rows that have it.
fn find_named_flags(sample: &Sample, payments: &Payments) -> Sampled<Option<States>> {
    let mut mapping = payments.mapping.clone();
    mapping.remove_field_mapping("status");
    named_columns::map_payment_states(&mut mapping, &payments.table);
    let is_paid = mapping.test_states(sample, &payments.table, &payments.rows, RECORDED_STATES)?;
    let has_paid = payments
        .pairs
        .paid()
        .any(|pair| is_paid.get(pair.row) == Some(&true));
    if !has_paid || calls_unpaid_rows_paid(&payments.pairs, &is_paid) {
        return Ok(None);
    }
    mapping.prove("succeeded");
    mapping.prove("open");
    Ok(Some(States {
        mapping,
        column: None,
        evidence: Vec::new(),
    }))
}

fn find_unnamed(sample: &Sample, payments: &Payments) -> Sampled<Option<States>> {
    let (mapping, pairs) = (&payments.mapping, &payments.pairs);
    let places: Vec<&Place> = payments
        .places
        .iter()
        .filter(|place| may_be_status(place, payments))
        .collect();
    let columns = places.iter().filter(|place| place.is_column());
    let names: Vec<String> = columns.map(|place| place.column.name.clone()).collect();
    let counted = sample.count_values(
        &payments.table,
        &names,
        &counted_by(&payments.table, mapping),
    )?;
    let mut readings = Vec::new();
    for place in places {
        let reading = match counted.column(&place.column.name) {
            Some(column) if place.is_column() => Reading::of_column(payments, column),
            Some(_) | None => Reading::of_key(payments, place),
        };
        if reading.fits && (!place.is_column() || reading.has_contrast(pairs)) {
            readings.push(reading);
        }
    }
    // A code that only paid rows have fits too, so words come before numbers, and more values before fewer.
    readings.sort_by_key(|reading| {
        let column = &reading.column;
        (column.is_number(), std::cmp::Reverse(column.seen.len()))
    });
    let Some(best) = readings.first() else {
        return Ok(None);
    };
    let is_proven = readings
        .iter()
        .all(|reading| reading.is_paid == best.is_paid)
        && pairs.unpaid().next().is_some()
        && pairs.paid().count() >= MIN_PAID_CHARGES;
    let basis = if is_proven { Proven } else { Guess };
    Ok(Some(readings.swap_remove(0).into_states(basis, mapping)))
}

fn may_be_status(place: &Place, payments: &Payments) -> bool {
    let column = &place.column;
    let has_few_values = place.values.len() * 10 >= payments.rows.len() * 9
        && place.distinct_texts().len() <= MAX_KINDS;
    if !place.is_column() {
        return has_few_values
            && place.is_always_readable
            && name_meanings(place.name()) == [Some(S::Status)];
    }
    let says_nothing_else = means_any(&column.name, &[S::Status])
        || name_meanings(&column.name)
            .iter()
            .all(|sense| matches!(sense, None | Some(S::Payment | S::Step | S::Code)));
    has_few_values
        && says_nothing_else
        && matches!(
            column.kind(),
            ColumnTypeKind::Text
                | ColumnTypeKind::Enum
                | ColumnTypeKind::Whole
                | ColumnTypeKind::Bool
        )
        && payments
            .mapping
            .field_mapped_to_column(&column.name)
            .is_none()
}

fn calls_unpaid_rows_paid(pairs: &Pairs, is_paid: &[bool]) -> bool {
    let wrong = pairs
        .unpaid()
        .filter(|pair| is_paid.get(pair.row) == Some(&true));
    // One row that is paid without its money is a finding, and no fault of the mapping.
    wrong.count() > (pairs.unpaid().count() / 2).max(1)
}

/// One candidate for the status, with what its names and the charges make of its values.
struct Reading {
    column: CatalogueColumn,
    source: ColumnRoleSource,
    mapping: ProposedTableMapping,
    /// Whether each row has recorded its charge by this reading.
    is_paid: Vec<bool>,
    fits: bool,
}

impl Reading {
    fn of_column(payments: &Payments, column: &CatalogueColumn) -> Self {
        let words: Vec<Option<String>> = row::texts(&payments.rows, &column.name).collect();
        let source = ColumnRoleSource::One(column.name.clone());
        Self::new(payments, column.clone(), source, &words)
    }

    fn of_key(payments: &Payments, place: &Place) -> Self {
        let seen = place
            .distinct_texts()
            .into_iter()
            .map(|word| ObservedValue {
                word,
                ..ObservedValue::default()
            });
        let column = CatalogueColumn {
            name: place.sql(),
            written: place.sql(),
            type_name: "text".to_owned(),
            seen: seen.collect(),
            ..CatalogueColumn::default()
        };
        let words: Vec<Option<String>> = (0..payments.rows.len())
            .map(|row| place.text(row))
            .collect();
        Self::new(payments, column, place.source(), &words)
    }

    fn new(
        payments: &Payments,
        mut column: CatalogueColumn,
        source: ColumnRoleSource,
        words: &[Option<String>],
    ) -> Self {
        let (table, pairs) = (&payments.table, &payments.pairs);
        let mut mapping = payments.mapping.clone();
        column.proven = answered_states(&mapping);
        named_columns::map_statuses(&mut mapping, &column, table);
        let charges = count_charges(pairs, words);
        column
            .proven
            .extend(shown_states(&mapping, &column, &charges));
        named_columns::map_statuses(&mut mapping, &column, table);

        let recorded = [
            mapping.mapped_values("succeeded"),
            mapping.mapped_values("refunded"),
        ]
        .concat();
        let is_paid: Vec<bool> = words
            .iter()
            .map(|word| word.as_ref().is_some_and(|word| recorded.contains(word)))
            .collect();
        let fits =
            History::new(pairs, &is_paid).is_recorded() && !calls_unpaid_rows_paid(pairs, &is_paid);
        Self {
            column,
            source,
            mapping,
            is_paid,
            fits,
        }
    }

    /// Whether rows that are not paid have other values. A tenant or a currency is the same in both.
    fn has_contrast(&self, pairs: &Pairs) -> bool {
        let mut unpaid: Vec<usize> = pairs.unpaid().map(|pair| pair.row).collect();
        if unpaid.is_empty() {
            unpaid.extend(pairs.rows_without_id());
        }
        if unpaid.is_empty() {
            let paid = self.mapping.mapped_values("succeeded");
            return self
                .column
                .default_value()
                .is_some_and(|default| !paid.contains(&default));
        }
        let called_paid = unpaid
            .iter()
            .filter(|row| self.is_paid.get(**row) == Some(&true));
        called_paid.count() * 5 <= unpaid.len()
    }

    /// `before` is the mapping by names, whose basis a status keeps.
    fn into_states(mut self, basis: Basis, before: &ProposedTableMapping) -> States {
        let named = before
            .field_mapping_for_role("status")
            .filter(|entry| entry.source == self.source);
        let basis = named.map_or(basis, |entry| entry.basis.max(basis));
        self.mapping.set_field_mapping("status", self.source, basis);
        let answered = answered_states(before);
        let shown = self
            .column
            .proven
            .iter()
            .filter(|state| !answered.contains(state));
        let meanings: Vec<String> = shown
            .map(|(word, state)| format!("{word} is {}", label(*state)))
            .collect();
        let name = &self.column.name;
        let evidence = if !meanings.is_empty() {
            Some(format!(
                "The charges show what {name} means: {}.",
                meanings.join(", ")
            ))
        } else if named.is_none() {
            Some(format!(
                "The status is {name}, because it follows the charges."
            ))
        } else {
            None
        };
        States {
            mapping: self.mapping,
            column: Some(self.column),
            evidence: Vec::from_iter(evidence),
        }
    }
}

fn answered_states(mapping: &ProposedTableMapping) -> Vec<(String, MappedPaymentState)> {
    let answered = MAPPED_STATE_NAMES
        .iter()
        .filter(|(_, name)| mapping.basis_of(name) == Some(Answered));
    answered
        .flat_map(|(state, name)| {
            mapping
                .mapped_values(name)
                .iter()
                .map(|word| (word.clone(), *state))
        })
        .collect()
}

/// The charges of the rows that have one status.
#[derive(Debug, Default, Clone, Copy)]
struct ChargesOfStatus {
    /// The paid ones that belong to the settled history.
    settled: usize,
    paid: usize,
    refunded: usize,
    declined: usize,
    unpaid: usize,
}

impl ChargesOfStatus {
    fn are_refunded(self) -> bool {
        self.refunded > 0 && self.paid + self.declined + self.unpaid == 0
    }

    fn are_paid(self) -> bool {
        self.paid > (self.declined + self.unpaid) * 9
    }
}

fn count_charges<'w>(
    pairs: &Pairs,
    words: &'w [Option<String>],
) -> BTreeMap<&'w str, ChargesOfStatus> {
    let settled: Vec<usize> = history::settled(pairs)
        .iter()
        .map(|pair| pair.row)
        .collect();
    let mut counts: BTreeMap<&str, ChargesOfStatus> = BTreeMap::new();
    for pair in pairs.iter() {
        let Some(Some(word)) = words.get(pair.row) else {
            continue;
        };
        let count = counts.entry(word).or_default();
        count.settled += usize::from(settled.contains(&pair.row));
        match pair.outcome() {
            Outcome::Paid => count.paid += 1,
            Outcome::Refunded => count.refunded += 1,
            Outcome::Declined => count.declined += 1,
            Outcome::Unpaid => count.unpaid += 1,
            Outcome::Undecided => {}
        }
    }
    counts
}

/// Returns the states that the charges show for the values whose names are unclear. Stuck rows have paid or failed
/// charges too, so a second value of either kind is left to a person.
fn shown_states(
    mapping: &ProposedTableMapping,
    column: &CatalogueColumn,
    charges: &BTreeMap<&str, ChargesOfStatus>,
) -> Vec<(String, MappedPaymentState)> {
    if charges.is_empty() {
        return Vec::new();
    }
    let default = column.default_value();
    let is_default = |word: &str| default.as_deref() == Some(word);
    let of = |word: &str| charges.get(word).copied().unwrap_or_default();
    let mut words = column.known_values_with_default();
    // A service may mark a refund with a word that others use for a failure.
    let failed = mapping.mapped_values("failed");
    words.retain(|word| {
        is_unclear(mapping, word) || (failed.contains(word) && of(word).are_refunded())
    });
    let paid = words
        .iter()
        .filter(|word| !mapping.has("succeeded") && of(word).are_paid() && !may_mean_refunded(word))
        .max_by_key(|word| (!is_default(word), of(word).settled, of(word).paid));
    let mut has_failed = mapping.has("failed");
    let mut shown = Vec::new();
    for word in &words {
        let count = of(word);
        let state = if Some(word) == paid {
            Succeeded
        } else if count.are_refunded() {
            Refunded
        } else if !mapping.unnamed.contains(word) {
            continue;
        } else if is_default(word)
            || (count.unpaid > 0 && count.declined <= count.unpaid && !count.are_paid())
        {
            Open
        } else if count.declined > (count.paid + count.unpaid) * 9 && !has_failed {
            has_failed = true;
            Failed
        } else {
            continue;
        };
        shown.push((word.clone(), state));
    }
    shown
}

fn label(state: MappedPaymentState) -> &'static str {
    match state {
        Succeeded => "paid",
        Refunded => "refunded",
        Failed => "failed",
        Open | MappedPaymentState::Created | MappedPaymentState::Unknown => "open",
    }
}
