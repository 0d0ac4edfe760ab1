//! The columns of the payments and of their linked tables that could fill a role, ranked by how often they agree with the charges.

use std::cmp::Reverse;

use mapping::ColumnRoleSource;
use payments::ids::ProviderRef;
use payments::money::Money;
use rehearsal::comparison::NEAR_THE_CHARGE;
use rehearsal::value::StoredTime;

use super::Payments;
use super::pairs::{MAX_KINDS, Pair};
use crate::infer::basis::{Candidate, Claim};
use crate::infer::buyer::is_address;
use crate::infer::field::{self, ParentTable};
use crate::sample::catalogue::ColumnTypeKind;
use crate::sample::place::Place;
use crate::sample::row::Row;
use crate::sample::{Sample, Sampled};

const MAX_OFFERS: usize = 6;

/// A shorter number is more likely an amount or an authorisation code than a provider's id.
const MIN_NUMERIC_ID_DIGITS: usize = 7;

/// The number of agreeing charges from which a linked time is taken without a question.
const MIN_PROVING_CHARGES: usize = 3;

/// The roles of the payments for which columns are offered.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OfferedRole {
    Id,
    Status,
    Amount,
    Currency,
    Address,
    ChargeId,
    Time,
}

#[derive(Debug, Clone)]
pub struct Offer {
    pub candidate: Candidate,
    pub source: ColumnRoleSource,
    agreeing: usize,
}

impl OfferedRole {
    pub fn name(self) -> &'static str {
        match self {
            Self::Id => "id",
            Self::Status => "status",
            Self::Amount => "amount",
            Self::Currency => "currency",
            Self::Address => "email",
            Self::ChargeId => "provider_ref",
            Self::Time => "created_at",
        }
    }

    /// Whether the sampled values are of the kind that the role needs.
    fn suits(self, place: &Place, rows: usize) -> bool {
        let (column, distinct) = (&place.column, place.distinct_texts().len());
        let is_word = !column.is_time() && column.kind() != ColumnTypeKind::Json;
        match self {
            Self::Id => place.is_column() && is_word && distinct == rows,
            Self::Status => (is_word || !place.is_column()) && distinct <= MAX_KINDS,
            Self::Amount => place.is_column() && column.is_number(),
            Self::Currency => place.texts().all(|text| {
                text.trim().len() == 3 && text.trim().chars().all(|c| c.is_ascii_alphabetic())
            }),
            Self::Address => place.texts().any(|text| is_address(&text)),
            Self::ChargeId => {
                let has_letters = place.texts().any(|text| text.contains(char::is_alphabetic));
                let is_long = place
                    .texts()
                    .all(|text| text.len() >= MIN_NUMERIC_ID_DIGITS);
                !column.is_time() && distinct * 2 > place.values.len() && (has_letters || is_long)
            }
            Self::Time => place.is_column() && column.is_time() && place.values.len() == rows,
        }
    }

    /// Whether a row's value is the one that its charge has. It is `None` where a charge shows no such value.
    fn agrees(self, place: &Place, pair: &Pair) -> Option<bool> {
        let (charge, stored) = (&pair.charge, place.text(pair.row).unwrap_or_default());
        Some(match self {
            Self::Id | Self::Status => return None,
            Self::Amount => {
                let major = Money::parse_major_units(&stored, &charge.money.currency);
                [stored.parse().ok(), major.map(|money| money.minor)]
                    .contains(&Some(charge.money.amount))
            }
            Self::Currency => stored.trim().eq_ignore_ascii_case(&charge.money.currency),
            Self::Address => stored.eq_ignore_ascii_case(charge.details.email.as_deref()?),
            Self::ChargeId => charge.is_known_by_id(&ProviderRef::new(stored)),
            Self::Time => {
                let charged = charge.created_at?;
                let value = place.values.get(&pair.row);
                let own = value.and_then(|value| StoredTime::parse_from_json_value(value, charged));
                own.is_some_and(|own| (own.at - charged).abs() <= NEAR_THE_CHARGE.to_time_delta())
            }
        })
    }
}

/// Returns the best offers first.
pub(crate) fn find(sample: &Sample, payments: &Payments, role: OfferedRole) -> Sampled<Vec<Offer>> {
    let mut offers = Vec::new();
    for place in &payments.places {
        let is_key = payments.table.is_foreign_key_column(&place.column);
        if place.is_always_readable && (!is_key || role == OfferedRole::Id) {
            offers.extend(offer(payments, role, place, None));
        }
    }
    if role != OfferedRole::Id {
        for parent in field::parent_tables(&payments.table, &sample.tables) {
            let rows = parent.parents_of(sample, &payments.rows)?.into_iter();
            let rows: Vec<Row> = rows.map(|row| row.cloned().unwrap_or_default()).collect();
            for place in Place::all(parent.table, &rows) {
                if place.is_column() && place.column != *parent.target {
                    offers.extend(offer(payments, role, &place, Some(&parent)));
                }
            }
        }
    }
    offers.sort_by_key(|offer| Reverse(offer.agreeing));
    offers.truncate(MAX_OFFERS);
    Ok(offers)
}

fn offer(
    payments: &Payments,
    role: OfferedRole,
    place: &Place,
    parent: Option<&ParentTable<'_>>,
) -> Option<Offer> {
    let rows = payments.rows.len();
    if !role.suits(place, rows) {
        return None;
    }
    let results = payments.pairs.iter().map(|pair| role.agrees(place, pair));
    let results: Vec<bool> = results.flatten().collect();
    let agreeing = results.iter().filter(|agrees| **agrees).count();
    let evidence = if role == OfferedRole::Status {
        Vec::from_iter(place.distinct_texts()).join(", ")
    } else if results.is_empty() {
        format!("set in {} of {rows} rows", place.values.len())
    } else {
        format!("agrees with {agreeing} of {} charges", results.len())
    };
    let (name, source) = match parent {
        Some(parent) => (
            format!("{}.{}", parent.table.name, place.column.name),
            parent.joined_column(&place.column).to_mapped_source(),
        ),
        None if place.is_column() => (place.column.name.clone(), place.source()),
        None => (place.sql(), place.source()),
    };
    Some(Offer {
        candidate: Candidate::new(name, evidence),
        source,
        agreeing,
    })
}

/// Claims a linked table's time for payments that have none, if it is that of four in five charges.
pub(crate) fn linked_time(sample: &Sample, payments: &Payments) -> Sampled<Option<Claim>> {
    let charges = payments.pairs.iter().count();
    let mut offers = find(sample, payments, OfferedRole::Time)?.into_iter();
    let proven = offers
        .find(|best| best.agreeing >= MIN_PROVING_CHARGES && best.agreeing * 5 >= charges * 4);
    Ok(proven.map(|best| {
        let name = best.candidate.answer;
        let evidence = format!("The payments' time is {name}, because it is that of the charges.");
        Claim::proven("created_at", best.source).because(evidence)
    }))
}
