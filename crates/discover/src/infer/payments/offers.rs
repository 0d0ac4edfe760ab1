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
use crate::infer::conventional::is_currency_code;
use crate::infer::field::{self, ParentTable};
use crate::sample::catalogue::ColumnTypeKind;
use crate::sample::place::Place;
use crate::sample::row::Row;
use crate::sample::{Sample, Sampled};

const MAX_OFFERS: usize = 6;

/// A shorter number is more likely an amount or an authorisation code than a provider's id.
const MIN_NUMERIC_ID_DIGITS: usize = 7;

/// The number of values that an offer shows, and the number of characters of each.
const EXAMPLES: usize = 2;
const EXAMPLE_LENGTH: usize = 16;

/// The number of agreeing charges from which a linked column is taken without a question.
const MIN_PROVING_CHARGES: usize = 3;

/// The roles of the payments for which columns are offered.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OfferedRole {
    Id,
    Status,
    Amount,
    Currency,
    Address,
    Payer,
    ChargeId,
    Time,
}

#[derive(Debug, Clone)]
pub struct Offer {
    pub candidate: Candidate,
    pub source: ColumnRoleSource,
    agreeing: usize,
    /// The number of charges whose amount is within a quarter of the value, as it is without a fee or a tax.
    near: usize,
}

impl Offer {
    pub(crate) fn new(candidate: Candidate, source: ColumnRoleSource) -> Self {
        Self {
            candidate,
            source,
            agreeing: 0,
            near: 0,
        }
    }
}

impl OfferedRole {
    pub fn name(self) -> &'static str {
        match self {
            Self::Id => "id",
            Self::Status => "status",
            Self::Amount => "amount",
            Self::Currency => "currency",
            Self::Address => "email",
            Self::Payer => "customer_id",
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
            Self::Currency => place.texts().all(|text| is_currency_code(&text)),
            Self::Payer => place.is_column() && column.may_be_id() && distinct > 1,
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

    /// What a charge has for the role.
    fn of_charge(self, pair: &Pair) -> Option<String> {
        let charge = &pair.charge;
        match self {
            Self::Id | Self::Status | Self::Payer | Self::Time => None,
            Self::Amount => Some(charge.money().to_string()),
            Self::Currency => Some(charge.money.currency.to_uppercase()),
            Self::Address => charge.details.email.clone(),
            Self::ChargeId => Some(pair.id().to_owned()),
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
            Self::Payer => Some(&stored) == charge.details.customer.as_ref(),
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
        if place.is_always_readable
            && (!is_key || matches!(role, OfferedRole::Id | OfferedRole::Payer))
        {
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
    if role == OfferedRole::Amount && offers.iter().any(|offer| offer.near > 0) {
        offers.retain(|offer| offer.near * 2 > payments.pairs.iter().count() || offer.agreeing > 0);
    }
    offers.sort_by_key(|offer| Reverse((offer.agreeing, offer.near)));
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
    let is_taken = parent.is_none()
        && role == OfferedRole::Payer
        && payments
            .mapping
            .field_mapped_to_column(&place.column.name)
            .is_some_and(|own| own != role.name());
    if is_taken || !role.suits(place, rows) {
        return None;
    }
    let results = payments.pairs.iter().map(|pair| role.agrees(place, pair));
    let results: Vec<bool> = results.flatten().collect();
    let agreeing = results.iter().filter(|agrees| **agrees).count();
    let shown: Vec<(String, String)> = payments
        .pairs
        .iter()
        .filter_map(|pair| place.text(pair.row).zip(role.of_charge(pair)))
        .collect();
    let evidence = if role == OfferedRole::Status {
        Vec::from_iter(place.distinct_texts()).join(", ")
    } else if shown.is_empty() {
        format!(
            "set in {} of {rows} rows: {}",
            place.values.len(),
            examples(place.texts())
        )
    } else {
        let (own, theirs): (Vec<String>, Vec<String>) = shown.into_iter().unzip();
        format!(
            "matches {agreeing} of {} charges: it has {} where they have {}",
            results.len(),
            examples(own),
            examples(theirs)
        )
    };
    let near = payments
        .pairs
        .iter()
        .filter(|pair| role == OfferedRole::Amount && is_near(place, pair));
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
        near: near.count(),
    })
}

fn is_near(place: &Place, pair: &Pair) -> bool {
    let (money, stored) = (&pair.charge.money, place.text(pair.row).unwrap_or_default());
    let major = Money::parse_major_units(&stored, &money.currency).map(|own| own.minor);
    let mut amounts = [stored.parse::<i64>().ok(), major].into_iter().flatten();
    amounts.any(|own| own.abs_diff(money.amount) <= money.amount.unsigned_abs() / 4)
}

/// Returns the first values, so short that a secret is of no use and with an address's name left out.
pub(crate) fn examples(values: impl IntoIterator<Item = String>) -> String {
    let shorten = |value: String| {
        if let Some((name, host)) = value.split_once('@') {
            return format!("{}…@{host}", name.chars().take(1).collect::<String>());
        }
        let length = value.chars().count();
        if length <= EXAMPLE_LENGTH {
            return value;
        }
        value
            .chars()
            .take(EXAMPLE_LENGTH.min(length / 2))
            .chain(['…'])
            .collect()
    };
    values
        .into_iter()
        .take(EXAMPLES)
        .map(shorten)
        .collect::<Vec<_>>()
        .join(", ")
}

/// Claims a linked table's column for a role that the payments lack, if it agrees with four in five charges. A row that
/// is linked later, such as a payout, is missing in the very payments that are stuck.
pub(crate) fn linked(
    sample: &Sample,
    payments: &Payments,
    role: OfferedRole,
) -> Sampled<Option<Claim>> {
    let charges = payments.pairs.iter().count();
    if charges == 0 || payments.mapping.has(role.name()) {
        return Ok(None);
    }
    for offer in find(sample, payments, role)? {
        let ColumnRoleSource::Sql(sql) = &offer.source else {
            continue;
        };
        if offer.agreeing >= MIN_PROVING_CHARGES
            && offer.agreeing * 5 >= charges * 4
            && !sample
                .evaluate(&payments.table, &payments.rows, sql)?
                .contains(&None)
        {
            let evidence = format!(
                "{} agrees with the charges, and is mapped as {}.",
                offer.candidate.answer,
                role.name()
            );
            return Ok(Some(
                Claim::proven(role.name(), offer.source).because(evidence),
            ));
        }
    }
    Ok(None)
}
