//! Finds the status and what its values mean, by comparing the rows whose charges succeeded with the others.
//!
//! A conventional status keeps its meaning unless the charges contradict it. Any other gets one only from the charges.

use std::collections::BTreeMap;

use chrono::TimeDelta;
use mapping::{ColumnRoleSource, Relation};
use payments::time::Instant;
use vocabulary::MappedPaymentState::{self, Created, Failed, Open, Refunded, Succeeded, Unknown};
use vocabulary::{self as names, conventional_state, names_fulfilment};

use super::Payments;
use super::history::{self, History};
use super::pairs::{MAX_KINDS, Pairs};
use crate::ask::Answers;
use crate::infer::basis::Basis::{self, Answered, Guess, Proven};
use crate::infer::proposal::ProposedTableMapping;
use crate::sample::catalogue::{CatalogueColumn, ColumnTypeKind};
use crate::sample::charges::Outcome;
use crate::sample::place::Place;
use crate::sample::row;
use crate::sample::{Sample, Sampled};

/// The number of paid charges that prove or contradict what a status means.
const MIN_PAID_CHARGES: usize = 3;

/// The role of each state, and the word for it in a sentence.
const STATES: [(MappedPaymentState, &str, &str); 6] = [
    (Created, "created", "open"),
    (Open, "open", "open"),
    (Unknown, "unknown", "open"),
    (Succeeded, "succeeded", "paid"),
    (Refunded, "refunded", "refunded"),
    (Failed, "failed", "failed"),
];

pub(crate) enum Status {
    Found(Box<Reading>, Basis),
    /// These columns all explain the history, and differ about some payments.
    Rivals(Vec<String>),
    None,
    /// A person has said what marks a payment as paid.
    Answered,
}

impl Status {
    pub fn apply(self, payments: &mut Payments, answers: &Answers) {
        if matches!(self, Self::Answered) {
            return;
        }
        let mapping = &mut payments.mapping;
        mapping.remove_field_mapping("status");
        mapping.unnamed.clear();
        for (_, role, _) in STATES {
            mapping.remove_field_mapping(role);
        }
        payments.has_rival_statuses = matches!(self, Self::Rivals(_));
        match self {
            Self::Found(reading, basis) => {
                payments.evidence.extend(reading.evidence());
                reading.map(mapping, basis);
            }
            Self::Rivals(columns) => payments.evidence.push(format!(
                "No status is mapped, because {} both follow the charges and differ about some payments.",
                columns.join(" and ")
            )),
            Self::None | Self::Answered => {}
        }
        answers.apply(Relation::Payments, &mut payments.mapping);
    }
}

/// Whether it takes the charges of more rows to know the states.
pub(crate) fn is_in_doubt(payments: &Payments) -> bool {
    let mapping = &payments.mapping;
    !payments.pairs.is_empty()
        && mapping.basis_of("succeeded") != Some(Answered)
        && (!mapping.has("succeeded") || !mapping.unnamed.is_empty())
}

/// Tries the columns that are named like a status, and then every place with few values.
pub(crate) fn find(sample: &Sample, payments: &Payments, answers: &Answers) -> Sampled<Status> {
    let (table, mapping) = (&payments.table, &payments.mapping);
    let is_answered = |role| mapping.basis_of(role) == Some(Answered);
    let own = mapping.column("status").and_then(|name| table.column(name));
    let read = |column| Reading::of_column(payments, column, sample.now);
    if is_answered("status") {
        let chosen = own.map(|column| Status::Found(Box::new(read(column)), Answered));
        return Ok(chosen.unwrap_or(Status::Answered));
    }
    if is_answered("succeeded") && mapping.mapped_values("succeeded").is_empty() {
        return Ok(Status::Answered);
    }
    if answers.declines("payments.status") {
        return Ok(Status::None);
    }
    let named = table.columns_named(names::STATUS, CatalogueColumn::may_be_status);
    let mut named: Vec<Reading> = named.into_iter().map(read).collect();
    named.retain(|reading| {
        payments.pairs.is_empty()
            || reading.has_conventional_word()
            || reading.history.is_clearly_recorded()
    });
    if named.iter().any(|reading| reading.fits) {
        named.retain(|reading| reading.fits);
        return Ok(choose(named, Proven));
    }
    // Most of a young shop's charges may be stuck, so a status that has been paid at all is kept.
    let position = named
        .iter()
        .position(|reading| reading.is_paid.contains(&true));
    let has_mark = table
        .column_named(names::PAID_MARK, CatalogueColumn::may_be_mark)
        .is_some();
    if position.is_none() && !payments.pairs.is_empty() {
        if has_mark {
            return Ok(Status::None);
        }
        let others = read_other_places(sample, payments)?;
        if !others.is_empty() {
            let is_proven = payments.pairs.unpaid().next().is_some()
                && payments.pairs.paid().count() >= MIN_PAID_CHARGES;
            return Ok(choose(others, if is_proven { Proven } else { Guess }));
        }
    }
    let kept = named.into_iter().nth(position.unwrap_or_default());
    Ok(kept.map_or(Status::None, |reading| {
        Status::Found(Box::new(reading), Guess)
    }))
}

/// Takes the first of the readings that explain the history, unless they differ about a payment.
fn choose(readings: Vec<Reading>, basis: Basis) -> Status {
    let mut readings = readings.into_iter();
    let Some(first) = readings.next() else {
        return Status::None;
    };
    match readings.find(|other| other.is_paid != first.is_paid) {
        Some(rival) => Status::Rivals(vec![first.name, rival.name]),
        None => Status::Found(Box::new(first), basis),
    }
}

fn read_other_places(sample: &Sample, payments: &Payments) -> Sampled<Vec<Reading>> {
    let mut places: Vec<&Place> = payments.places.iter().collect();
    places.retain(|place| may_be_status(place, payments));
    let columns = places.iter().filter(|place| place.is_column());
    let columns: Vec<String> = columns.map(|place| place.column.name.clone()).collect();
    let counted = sample.count_values(&payments.table, &columns, None)?;
    let mut readings = Vec::new();
    for place in places {
        let reading = match counted.column(&place.column.name) {
            Some(column) if place.is_column() => Reading::of_column(payments, column, sample.now),
            Some(_) | None => Reading::of_key(payments, place, sample.now),
        };
        let follows_charges = reading.has_conventional_word()
            || (reading.history.is_clearly_recorded() && reading.has_contrast(payments, place));
        if reading.fits && follows_charges {
            readings.push((place.column.is_number(), reading));
        }
    }
    // A code that only paid rows have fits too, so words come before numbers, and more values before fewer.
    readings
        .sort_by_key(|(is_number, reading)| (*is_number, std::cmp::Reverse(reading.states.len())));
    Ok(readings.into_iter().map(|(_, reading)| reading).collect())
}

fn may_be_status(place: &Place, payments: &Payments) -> bool {
    let column = &place.column;
    if place.values.len() * 10 < payments.rows.len() * 9 || place.distinct_texts().len() > MAX_KINDS
    {
        return false;
    }
    if !place.is_column() {
        return place.is_always_readable && names::STATUS.has(place.name());
    }
    (column.may_be_status() || column.kind() == ColumnTypeKind::Bool)
        && !payments.table.is_foreign_key_column(column)
        && payments
            .mapping
            .field_mapped_to_column(&column.name)
            .is_none()
}

pub(super) fn calls_unpaid_rows_paid(pairs: &Pairs, is_paid: &[bool]) -> bool {
    let wrong = pairs
        .unpaid()
        .filter(|pair| is_paid.get(pair.row) == Some(&true));
    // One row that is paid without its money is a finding, and no fault of the mapping.
    wrong.count() > (pairs.unpaid().count() / 2).max(1)
}

/// One candidate for the status, with what its values mean.
pub(crate) struct Reading {
    name: String,
    source: ColumnRoleSource,
    states: Vec<Meaning>,
    /// Whether each row has recorded its charge by this reading.
    is_paid: Vec<bool>,
    history: History,
    fits: bool,
}

struct Meaning {
    word: String,
    /// What a person or the convention says.
    named: Option<MappedPaymentState>,
    state: Option<MappedPaymentState>,
}

impl Reading {
    fn of_column(payments: &Payments, column: &CatalogueColumn, now: Instant) -> Self {
        let stored: Vec<Option<String>> = row::texts(&payments.rows, &column.name).collect();
        let (words, default) = (column.known_values_with_default(), column.default_value());
        let states = meanings(
            payments,
            words,
            default.as_deref(),
            &count_charges(payments, &stored, now),
        );
        Self::new(
            payments,
            column.name.clone(),
            column.source(),
            states,
            &stored,
        )
    }

    fn of_key(payments: &Payments, place: &Place, now: Instant) -> Self {
        let stored: Vec<Option<String>> = (0..payments.rows.len())
            .map(|row| place.text(row))
            .collect();
        let words = Vec::from_iter(place.distinct_texts());
        let states = meanings(
            payments,
            words,
            None,
            &count_charges(payments, &stored, now),
        );
        Self::new(payments, place.sql(), place.source(), states, &stored)
    }

    fn new(
        payments: &Payments,
        name: String,
        source: ColumnRoleSource,
        states: Vec<Meaning>,
        stored: &[Option<String>],
    ) -> Self {
        let is_recorded = |word: &Option<String>| {
            let meaning = states
                .iter()
                .find(|meaning| Some(&meaning.word) == word.as_ref());
            meaning.is_some_and(|meaning| matches!(meaning.state, Some(Succeeded | Refunded)))
        };
        let is_paid: Vec<bool> = stored.iter().map(is_recorded).collect();
        let history = History::new(&payments.pairs, &is_paid);
        Self {
            fits: history.is_recorded() && !calls_unpaid_rows_paid(&payments.pairs, &is_paid),
            name,
            source,
            states,
            is_paid,
            history,
        }
    }

    fn has_conventional_word(&self) -> bool {
        self.states.iter().any(|meaning| meaning.named.is_some())
    }

    /// Whether rows that are not paid have other values. A tenant is the same in both, and a card's brand is missing.
    fn has_contrast(&self, payments: &Payments, place: &Place) -> bool {
        let mut unpaid: Vec<usize> = payments.pairs.unpaid().map(|pair| pair.row).collect();
        if unpaid.is_empty() {
            unpaid.extend(payments.pairs.rows_without_id());
        }
        let differs =
            |row: &&usize| self.is_paid.get(**row) == Some(&false) && place.text(**row).is_some();
        !unpaid.is_empty() && unpaid.iter().filter(differs).count() * 5 >= unpaid.len() * 4
    }

    fn words(&self, state: Option<MappedPaymentState>) -> Vec<String> {
        let meanings = self.states.iter().filter(|meaning| meaning.state == state);
        meanings.map(|meaning| meaning.word.clone()).collect()
    }

    fn map(&self, mapping: &mut ProposedTableMapping, basis: Basis) {
        mapping.set_field_mapping("status", self.source.clone(), basis);
        mapping.unnamed = self.words(None);
        let basis = if self.fits { basis.min(Proven) } else { Guess };
        for (state, role, _) in STATES {
            mapping.set_status_values(role, self.words(Some(state)), basis);
        }
    }

    fn evidence(&self) -> Option<String> {
        let news = self
            .states
            .iter()
            .filter(|meaning| meaning.state != meaning.named);
        let news = news.map(|meaning| {
            let mut states = STATES.iter();
            let state = states.find(|(state, ..)| Some(*state) == meaning.state);
            format!(
                "{} is {}",
                meaning.word,
                state.map_or("not what its name says", |(.., label)| label)
            )
        });
        let news = news.collect::<Vec<_>>().join(", ");
        (!news.is_empty()).then(|| format!("The charges show what {} means: {news}.", self.name))
    }
}

/// The charges of the rows that have one status.
#[derive(Debug, Default, Clone, Copy)]
struct ChargesOfStatus {
    /// The paid ones that belong to the settled history, and those of them that are older than a day.
    settled: usize,
    old: usize,
    paid: usize,
    refunded: usize,
    declined: usize,
    unpaid: usize,
    held: usize,
    rows: usize,
    rows_without_id: usize,
}

impl ChargesOfStatus {
    fn are_refunded(self) -> bool {
        self.refunded > 0 && self.paid + self.declined + self.unpaid == 0
    }

    fn are_paid(self) -> bool {
        self.paid > (self.declined + self.unpaid) * 9
    }

    fn contradict(self, state: MappedPaymentState) -> bool {
        let uncharged = self.declined + self.unpaid;
        match state {
            Succeeded => {
                uncharged > (self.paid + self.refunded).max(1)
                    || (self.rows > 0 && self.rows == self.rows_without_id)
            }
            // A charge that is refunded in part is still paid.
            Refunded => false,
            Created | Open | Unknown | Failed => {
                self.old >= MIN_PAID_CHARGES && self.paid > (uncharged + self.rows_without_id) * 9
            }
        }
    }
}

/// It is empty if the provider has shown no charge.
fn count_charges<'w>(
    payments: &Payments,
    stored: &'w [Option<String>],
    now: Instant,
) -> BTreeMap<&'w str, ChargesOfStatus> {
    let pairs = &payments.pairs;
    let settled: Vec<usize> = history::settled(pairs)
        .iter()
        .map(|pair| pair.row)
        .collect();
    let mut counts: BTreeMap<&str, ChargesOfStatus> = BTreeMap::new();
    if pairs.is_empty() {
        return counts;
    }
    for (row, word) in stored.iter().enumerate() {
        let Some(word) = word else { continue };
        let count = counts.entry(word).or_default();
        count.rows += 1;
        count.rows_without_id += usize::from(pairs.id_of(row).is_none());
        let Some(pair) = pairs.of_row(row) else {
            continue;
        };
        if settled.contains(&row) {
            count.settled += 1;
            let charged = pair.charge.created_at;
            count.old += usize::from(charged.is_some_and(|at| now - at > TimeDelta::days(1)));
        }
        match pair.outcome() {
            Outcome::Paid => count.paid += 1,
            Outcome::Refunded => count.refunded += 1,
            Outcome::Declined => count.declined += 1,
            Outcome::Unpaid => count.unpaid += 1,
            Outcome::Held => count.held += 1,
            Outcome::Undecided => {}
        }
    }
    counts
}

fn answered_state(mapping: &ProposedTableMapping, word: &String) -> Option<MappedPaymentState> {
    let mut states = STATES.into_iter();
    let (state, ..) = states.find(|(_, role, _)| {
        mapping.basis_of(role) == Some(Answered) && mapping.mapped_values(role).contains(word)
    })?;
    Some(state)
}

/// Stuck rows have paid or failed charges too, so a second unfamiliar value of either kind is left to a person.
fn meanings(
    payments: &Payments,
    words: Vec<String>,
    default: Option<&str>,
    charges: &BTreeMap<&str, ChargesOfStatus>,
) -> Vec<Meaning> {
    let of = |word: &str| charges.get(word).copied().unwrap_or_default();
    let answered = |word: &String| answered_state(&payments.mapping, word);
    let named = |word: &String| answered(word).or(conventional_state(word));
    let has = |state| {
        words
            .iter()
            .any(|word| named(word) == Some(state) && !of(word).contradict(state))
    };
    let (has_paid, mut has_failed) = (has(Succeeded), has(Failed));
    let unfamiliar = words
        .iter()
        .filter(|word| named(word).is_none() || names::HELD.has(word));
    let paid = unfamiliar
        .filter(|word| !has_paid && of(word).are_paid())
        .max_by_key(|word| (default != Some(word), of(word).settled, of(word).paid))
        .cloned();
    let mut meanings = Vec::new();
    for word in words {
        let (count, named) = (of(&word), named(&word));
        let is_waiting = count.unpaid > 0 && count.declined <= count.unpaid && !count.are_paid();
        let state = match named {
            _ if answered(&word).is_some() => named,
            _ if paid.as_ref() == Some(&word) => Some(Succeeded),
            // A service may mark a refund with a word that others use for a failure.
            None | Some(Failed) if count.are_refunded() => Some(Refunded),
            Some(state) if count.contradict(state) => None,
            // Only a person knows whether these orders wait for their shipment, or their capture has failed.
            None | Some(Created | Open)
                if count.held * 2 > count.rows && !names::UNCAPTURED.has(&word) =>
            {
                None
            }
            Some(_) => named,
            None if names_fulfilment(&word) && count.are_paid() => Some(Succeeded),
            None if is_waiting
                || (default == Some(&word) && !charges.is_empty() && !count.contradict(Open)) =>
            {
                Some(Open)
            }
            None if !has_failed && count.declined > (count.paid + count.unpaid) * 9 => {
                has_failed = true;
                Some(Failed)
            }
            None => None,
        };
        meanings.push(Meaning { word, named, state });
    }
    meanings
}
