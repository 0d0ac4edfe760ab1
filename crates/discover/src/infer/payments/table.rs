//! Chooses the table of payments: the one that has a row for each of the provider's charges.
//!
//! A log of events has several rows for a charge, and a table of refunds has rows for few. A conventional name decides
//! only between tables that fit equally well, or where none holds a charge.

use mapping::Relation;
use std::cmp::Reverse;
use std::collections::BTreeSet;

use payments::money::Money;

use super::columns::AmountFit;
use super::ids::{self, IdPlace, MAX_PLACES, MAX_SEARCHED_TABLES};

use super::pairs::Pair;
use crate::ask::Answers;
use crate::infer::basis::{Basis, Candidate};
use crate::infer::{conventional, records};
use crate::sample::catalogue::Table;
use crate::sample::charges::ChargeRequest;
use crate::sample::place::Place;
use crate::sample::row::{self, Row};
use crate::sample::{Missing, Sample, Sampled};

/// The maximum number of tables with ids that are searched for the listed charges.
const MAX_HOLDERS: usize = 12;

/// A table that holds less than this share of what the best one holds is about some of the payments only.
const LEAST_SHARE: usize = 4;

/// From this many paid charges on, a guessed table has to show some of their amounts.
const CHARGES_CONTRADICTING_A_GUESS: usize = 5;

/// A table in which some rows hold ids of the provider.
pub(crate) struct Holder {
    table: Table,
    places: Vec<IdPlace>,
    /// The rows in which they were noticed.
    rows: Vec<Row>,
}

pub(crate) fn find_holders(sample: &Sample) -> Sampled<Vec<Holder>> {
    if sample.charges.provider.is_none() {
        return Ok(Vec::new());
    }
    let mut likely = conventional::likely_payment_tables(&sample.tables);
    likely.truncate(MAX_SEARCHED_TABLES);
    let glances = Missing::gather(sample.tables.iter().map(|table| {
        if likely.contains(&table) {
            return sample.newest_rows(table);
        }
        sample.glance(table)
    }))?;
    let mut holders = Vec::new();
    for (table, rows) in sample.tables.iter().zip(glances) {
        let mut places = IdPlace::all(table, rows, &sample.charges);
        places.truncate(MAX_PLACES);
        if !places.is_empty()
            && !vocabulary::RECORDS.has_table(&table.name)
            && !vocabulary::OUTBOX.has_table(&table.name)
        {
            holders.push(Holder {
                table: table.clone(),
                places,
                rows: rows.to_vec(),
            });
        }
    }
    if holders.is_empty() && conventional::payments_table(&sample.tables).is_none() {
        return holders_of_unlisted_ids(sample, &likely);
    }
    holders.sort_by_cached_key(|holder| (!likely.contains(&&holder.table), holder.table.is_log()));
    holders.truncate(MAX_HOLDERS);
    Ok(holders)
}

/// A list of charges may lack the ids that the rows store, as PayPal's lacks those of its orders.
fn holders_of_unlisted_ids(sample: &Sample, likely: &[&Table]) -> Sampled<Vec<Holder>> {
    let mut holders = Missing::gather(likely.iter().map(|table| {
        let rows = sample.newest_rows(table)?;
        Ok(Holder {
            table: (*table).clone(),
            places: ids::unlisted_ids(sample, table, rows)?,
            rows: rows.to_vec(),
        })
    }))?;
    holders.retain(|holder| !holder.places.is_empty());
    Ok(holders)
}

/// A table that may be the payments.
pub(crate) struct Choice {
    pub table: Table,
    pub basis: Basis,
    /// Its rows that hold sampled charges.
    pub charged_rows: Vec<Row>,
    /// Whether one row has both the charge's id and its amount.
    has_amount: bool,
    /// The number of the listed paid charges that it holds.
    listed: usize,
}

impl Choice {
    fn by_name(table: &Table, basis: Basis) -> Self {
        Self {
            table: table.clone(),
            basis,
            charged_rows: Vec::new(),
            has_amount: false,
            listed: 0,
        }
    }

    pub fn candidate(&self) -> Option<Candidate> {
        let evidence = format!("holds {} of the listed charges", self.listed);
        (self.listed > 0).then(|| Candidate::new(&self.table.written, evidence))
    }
}

/// Returns the tables that may be the payments, the best first.
pub(crate) fn rank(sample: &Sample, holders: &[Holder], answers: &Answers) -> Sampled<Vec<Choice>> {
    if answers.declines("payments.from") {
        return Ok(Vec::new());
    }
    let mut held = Missing::gather(holders.iter().map(|holder| Held::find(sample, holder)))?;
    let most = held
        .iter()
        .map(|held| held.listed)
        .max()
        .unwrap_or_default();
    // A list of charges does not show the ids of their checkouts.
    held.retain(|held| {
        let is_unlisted =
            held.listed == 0 && held.holder.places.iter().all(IdPlace::holds_only_checkouts);
        !held.pairs.is_empty() && (is_unlisted || held.listed * LEAST_SHARE >= most)
    });
    let mut choices: Vec<Choice> = held.iter().filter_map(Held::choice).collect();

    if let Some(table) = answers.table(Relation::Payments, sample) {
        choices.retain(|choice| choice.table.written == table.written);
        let chosen = choices
            .pop()
            .unwrap_or_else(|| Choice::by_name(table, Basis::Answered));
        return Ok(vec![Choice {
            basis: Basis::Answered,
            ..chosen
        }]);
    }
    let named = conventional::payments_table(&sample.tables);
    if let Some(table) = named
        && choices
            .iter()
            .all(|choice| choice.table.written != table.written)
        && !is_contradicted(sample, table, !choices.is_empty())?
    {
        choices.push(Choice::by_name(table, Basis::Guess));
    }
    let standing = |choice: &Choice| {
        let is_named = vocabulary::PAYMENTS.has_table(&choice.table.name);
        let holds_most = !choice.charged_rows.is_empty()
            && (choice.listed == 0 || choice.listed * 4 >= most * 3);
        (
            holds_most,
            choice.has_amount || is_named,
            is_named,
            choice.table.status_column().is_some(),
        )
    };
    choices.sort_by_cached_key(|choice| {
        let refers_to_rival = held
            .iter()
            .any(|rival| choice.table.refers_to(&rival.holder.table));
        Reverse((standing(choice), choice.listed, refers_to_rival))
    });

    // Where two tables fit equally well, a person decides.
    if let [best, second, ..] = choices.as_mut_slice()
        && standing(best) == standing(second)
    {
        best.basis = Basis::Guess;
    }
    Ok(choices)
}

/// Whether the provider's charges speak against a table that only its names recommend.
fn is_contradicted(sample: &Sample, table: &Table, has_rival: bool) -> Sampled<bool> {
    let paid = sample
        .charges
        .listed
        .iter()
        .filter(|listed| listed.is_paid());
    let amounts: Vec<_> = paid.map(|listed| listed.charge.money()).collect();
    let is_named = vocabulary::PAYMENTS.has_table(&table.name);
    if !has_rival && (is_named || amounts.len() < CHARGES_CONTRADICTING_A_GUESS) {
        return Ok(false);
    }
    let rows = sample.newest_rows(table)?;
    if rows.is_empty() {
        return Ok(has_rival);
    }
    let stored = table
        .number_columns()
        .flat_map(|column| row::distinct_texts(rows, &column.name));
    let stored: Vec<String> = stored.collect();
    let is_stored = |money: &&Money| {
        stored.iter().any(|number| {
            *number == money.minor.to_string()
                || Money::parse_major_units(number, money.currency.code()).as_ref() == Some(money)
        })
    };
    let has_amounts =
        amounts.iter().filter(is_stored).count() * LEAST_SHARE >= amounts.len().max(1);
    Ok(!has_amounts && table.stripe_ids.is_empty() && !sample.is_unread(table))
}

/// The sampled charges that one table holds.
struct Held<'h> {
    holder: &'h Holder,
    rows: Vec<Row>,
    pairs: Vec<Pair>,
    listed: usize,
}

impl<'h> Held<'h> {
    fn find(sample: &Sample, holder: &'h Holder) -> Sampled<Self> {
        let (table, charges) = (&holder.table, &sample.charges);
        let expressions: Vec<String> = holder.places.iter().map(IdPlace::sql).collect();
        let mut rows = sample
            .search(table, &expressions, charges.listed_ids())?
            .to_vec();
        let places = IdPlace::all(table, &rows, charges);
        let mut pairs: Vec<Pair> = (0..rows.len())
            .filter_map(|row| {
                let mut ids = places.iter().filter_map(|ids| ids.place.text(row));
                Some(Pair::new(
                    row,
                    ids.find_map(|id| charges.listed_charge(&id))?,
                ))
            })
            .collect();
        let paid: BTreeSet<&str> = pairs
            .iter()
            .filter(|pair| pair.is_paid())
            .map(|pair| pair.id())
            .collect();
        let listed = paid.len();
        if let (0, Some(ids)) = (pairs.len(), holder.places.first()) {
            let rows_with_ids = ids::rows_to_ask_about(&ids.place).into_iter();
            let (asked, texts): (Vec<usize>, Vec<String>) = rows_with_ids
                .filter_map(|row| Some((row, ids.place.text(row)?)))
                .take(ids::ASKED_VALUES)
                .unzip();
            let requests = texts.into_iter().map(|id| ChargeRequest {
                id,
                accounts: Vec::new(),
            });
            let found = asked.into_iter().zip(charges.read(requests.collect())?);
            pairs.extend(found.filter_map(|(row, charge)| Some(Pair::new(row, charge?))));
            rows.clone_from(&holder.rows);
        }
        Ok(Self {
            holder,
            rows,
            pairs,
            listed,
        })
    }

    /// Returns the table if it has one row for each charge.
    fn choice(&self) -> Option<Choice> {
        let table = &self.holder.table;
        let pairs: Vec<&Pair> = self.pairs.iter().collect();
        let places = Place::all(table, &self.rows);
        let amounts = AmountFit::best(table, &places, &pairs);
        let has_amount = amounts.iter().any(|fit| fit.place.is_column());
        let charges: BTreeSet<&str> = pairs.iter().map(|pair| pair.id()).collect();
        let has_one_row_each = pairs.len() * 2 <= charges.len() * 3;
        let is_other_kind = table.is_log()
            || records::holds_requests(table)
            || records::holds_stored_responses(table, &self.rows);
        let is_plausible = !amounts.is_empty()
            || table.amount_column().is_some()
            || vocabulary::PAYMENTS.has_table(&table.name)
            || (table.status_column().or(table.created_column()).is_some()
                && !table.links.is_empty());
        (has_one_row_each && (has_amount || (is_plausible && !is_other_kind))).then(|| Choice {
            table: table.clone(),
            basis: Basis::Proven,
            charged_rows: self.rows.clone(),
            has_amount: has_amount && !table.is_log(),
            listed: self.listed,
        })
    }
}
