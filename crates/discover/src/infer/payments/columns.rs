//! Proves the amount, its unit, the currency, the time and the account by their being equal to the charge's.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use vocabulary as names;

use chrono::TimeDelta;
use mapping::ColumnRoleSource;
use payments::ids::ProviderAccount;
use payments::money::Money;
use rehearsal::value::StoredTime;

use super::Payments;
use super::pairs::Pair;
use crate::infer::basis::{Basis, Claim};
use crate::sample::catalogue::Table;
use crate::sample::place::Place;

/// This many paid charges in one currency prove that a table without a currency has no other.
const CHARGES_PROVING_ONE_CURRENCY: usize = 20;

const MIN_CONTRADICTING_CHARGES: usize = 3;

/// A row is made within this time of its charge, whatever its time zone.
const NEAR_THE_CHARGE: TimeDelta = TimeDelta::hours(36);

pub(crate) fn claims(payments: &Payments) -> Vec<Claim> {
    let mut claims = Vec::new();
    if payments.pairs.is_empty() {
        return claims;
    }
    let id = payments.mapping.field_mapping_for_role("provider_ref");
    claims.extend(id.map(|id| Claim::proven("provider_ref", id.source.clone())));
    claims.extend(amount(payments));
    claims.extend(currency(payments));
    claims.extend(creation_time(payments));
    claims.extend(account(payments));
    claims
}

/// How often a place holds the amount of the row's charge.
pub(crate) struct AmountFit<'p> {
    pub place: &'p Place,
    in_minor_units: usize,
    in_major_units: usize,
    /// The matches among the pairs whose charges moved money, and the number of those pairs.
    charged: usize,
    of_charged: usize,
}

impl<'p> AmountFit<'p> {
    /// Returns the places whose numbers are the amounts of most charges, the best first.
    pub fn best(table: &Table, places: &'p [Place], pairs: &[&Pair]) -> Vec<Self> {
        let numbers = places.iter().filter(|place| {
            let column = &place.column;
            let is_key =
                table.is_foreign_key_column(column) || table.primary_key_column() == Some(column);
            place.is_always_readable
                && !is_key
                && place.values.values().all(serde_json::Value::is_number)
        });
        let mut fits: Vec<Self> = numbers.map(|place| Self::of(place, pairs)).collect();
        fits.retain(Self::is_proven);
        // What was asked for is in unpaid rows too, and what was captured is not.
        fits.sort_by_cached_key(|fit| {
            let place = fit.place;
            let name = names::AMOUNT.position(place.name());
            (
                place.path.len(),
                Reverse(fit.matches()),
                name.is_none(),
                place.name().len(),
            )
        });
        fits
    }

    fn of(place: &'p Place, pairs: &[&Pair]) -> Self {
        let mut fit = Self {
            place,
            in_minor_units: 0,
            in_major_units: 0,
            charged: 0,
            of_charged: 0,
        };
        for pair in pairs.iter().filter(|pair| pair.charge.money.amount > 0) {
            let stored = place.text(pair.row).unwrap_or_default();
            let money = &pair.charge.money;
            let amounts = [Some(money.amount), pair.charge.details.subtotal];
            let is_amount = |minor: Option<i64>| minor.is_some() && amounts.contains(&minor);
            let whole = stored.strip_suffix(".0").unwrap_or(&stored);
            let is_minor = is_amount(whole.parse().ok());
            let is_major =
                is_amount(Money::parse_major_units(&stored, &money.currency).map(|own| own.minor));
            fit.in_minor_units += usize::from(is_minor);
            fit.in_major_units += usize::from(is_major);
            if !pair.is_unpaid() {
                fit.charged += usize::from(is_minor || is_major);
                fit.of_charged += 1;
            }
        }
        fit
    }

    fn matches(&self) -> usize {
        self.in_minor_units.max(self.in_major_units)
    }

    /// A few rows may differ, because `init` may run during an incident.
    fn is_proven(&self) -> bool {
        self.charged > 0 && self.charged * 5 >= self.of_charged * 4
    }

    /// A currency without decimals fits both units, and so shows none.
    fn unit(&self) -> Option<&'static str> {
        match self.in_minor_units.cmp(&self.in_major_units) {
            std::cmp::Ordering::Greater => Some("minor"),
            std::cmp::Ordering::Less => Some("major"),
            std::cmp::Ordering::Equal => None,
        }
    }
}

/// Returns the roles whose conventional columns agree with none of the charges, such as an amount that is net of fees.
pub(crate) fn contradicted(payments: &Payments) -> Vec<&'static str> {
    let pairs: Vec<&Pair> = payments.pairs.iter().collect();
    let guessed = |role| named_place(payments, role).filter(|_| payments.mapping.is_guess(role));
    let mut roles = Vec::new();
    let amount = guessed("amount").map(|place| AmountFit::of(place, &pairs));
    if amount.is_some_and(|fit| fit.matches() == 0 && fit.of_charged >= MIN_CONTRADICTING_CHARGES) {
        roles.extend(["amount", "amount_unit"]);
    }
    let differs = |place: &Place| {
        pairs.iter().all(|pair| {
            place.text(pair.row).is_some_and(|code| {
                !code
                    .trim()
                    .eq_ignore_ascii_case(&pair.charge.money.currency)
            })
        })
    };
    if pairs.len() >= MIN_CONTRADICTING_CHARGES && guessed("currency").is_some_and(differs) {
        roles.push("currency");
    }
    roles
}

fn amount(payments: &Payments) -> Vec<Claim> {
    let pairs: Vec<&Pair> = payments.pairs.iter().collect();
    let named = named_place(payments, "amount").map(|place| AmountFit::of(place, &pairs));
    let is_answered = payments.mapping.basis_of("amount") == Some(Basis::Answered);
    let mut fits = AmountFit::best(&payments.table, &payments.places, &pairs);
    // A copy of the provider's response is missing in the very rows that are stuck.
    fits.retain(|fit| {
        is_always_set(fit.place, payments) || (fit.place.is_column() && named.is_none())
    });
    let is_kept = is_answered || named.as_ref().is_some_and(AmountFit::is_proven);
    let best = if is_kept {
        None
    } else {
        fits.into_iter().next()
    };
    let Some(fit) = best.or(named).filter(|fit| fit.matches() > 0) else {
        return Vec::new();
    };
    if !fit.is_proven() && !is_answered {
        return Vec::new();
    }
    let place = fit.place;
    let source = if place.is_column() {
        place.source()
    } else {
        ColumnRoleSource::Sql(format!("({})::numeric", place.sql()))
    };
    let evidence = format!(
        "The amount is {}, because it equals that of the charges.",
        place.sql()
    );
    let unit = match fit.unit() {
        Some(unit) => Claim::proven("amount_unit", ColumnRoleSource::One(unit.to_owned())).because(
            format!("The amounts are in {unit} units, as the charges show."),
        ),
        None if is_kept => return vec![Claim::proven("amount", source)],
        None => Claim::new(
            "amount_unit",
            ColumnRoleSource::One("minor".to_owned()),
            Basis::Guess,
        ),
    };
    vec![Claim::proven("amount", source).because(evidence), unit]
}

/// Leaves out rows with a negative amount, which are refunds. Some ledgers give every charge a minus sign, so most rows
/// with a provider's id have to be positive.
pub(crate) fn without_refunds(payments: &Payments) -> Option<Claim> {
    let place = named_place(payments, "amount")?;
    let has_ids = payments.mapping.has("provider_ref");
    let rows = place
        .values
        .keys()
        .filter(|row| !has_ids || payments.pairs.id_of(**row).is_some());
    let is_negative = |row: &&usize| {
        place
            .text(**row)
            .is_some_and(|amount| amount.starts_with('-'))
    };
    let are_refunds = place.values.keys().any(|row| is_negative(&row))
        && rows.clone().filter(is_negative).count() * 2 <= rows.count();
    let condition = format!("({} < 0) IS NOT TRUE", place.column.written);
    are_refunds.then(|| Claim::proven("only", ColumnRoleSource::Where(condition)))
}

fn currency(payments: &Payments) -> Option<Claim> {
    if !payments.mapping.is_unsettled("currency") {
        return None;
    }
    let place = payments.places.iter().find(|place| {
        place.is_always_readable
            && is_always_set(place, payments)
            && payments.pairs.iter().all(|pair| {
                let stored = place.text(pair.row).unwrap_or_default();
                stored
                    .trim_end()
                    .eq_ignore_ascii_case(&pair.charge.money.currency)
            })
    })?;
    Some(Claim::proven("currency", place.source()))
}

/// The currency of all charges, for a table that stores none.
pub(crate) fn constant_currency(payments: &Payments) -> Option<Claim> {
    let codes = payments
        .pairs
        .iter()
        .map(|pair| pair.charge.money.currency.to_uppercase());
    let mut codes: BTreeSet<String> = codes.collect();
    let code = codes.pop_first()?;
    let basis = if payments.pairs.paid().count() >= CHARGES_PROVING_ONE_CURRENCY {
        Basis::Proven
    } else {
        Basis::Guess
    };
    codes
        .is_empty()
        .then(|| Claim::new("currency", ColumnRoleSource::Value(code), basis))
}

/// The named column if it is near the charges, and else the earliest that is.
fn creation_time(payments: &Payments) -> Option<Claim> {
    let mapping = &payments.mapping;
    let mut near = Vec::new();
    for place in &payments.places {
        let column = &place.column;
        let role = mapping.field_mapped_to_column(&column.name);
        if !column.is_time()
            || !is_always_set(place, payments)
            || role.is_some_and(|role| role != "created_at")
            || names::LOCKED_AT.has(&column.name)
            || names::EXPIRES_AT.has(&column.name)
        {
            continue;
        }
        let offsets = payments.pairs.iter().filter_map(|pair| {
            let charged = pair.charge.created_at?;
            Some(
                StoredTime::parse_from_json_value(place.values.get(&pair.row)?, charged)?.at
                    - charged,
            )
        });
        let mut offsets: Vec<TimeDelta> = offsets.collect();
        offsets.sort_unstable();
        let median = offsets.get(offsets.len() / 2).copied();
        if let Some(median) = median.filter(|median| median.abs() < NEAR_THE_CHARGE) {
            near.push((role.is_none(), median, place));
        }
    }
    let (.., place) = near
        .into_iter()
        .min_by_key(|(is_unnamed, median, _)| (*is_unnamed, *median))?;
    let is_expression = mapping.has("created_at") && mapping.column("created_at").is_none();
    (!is_expression).then(|| Claim::proven("created_at", place.source()))
}

/// The field that names the account of every charge, if any was found on a connected account.
fn account(payments: &Payments) -> Option<Claim> {
    let pairs = &payments.pairs;
    pairs.iter().find(|pair| pair.account.is_some())?;
    let field = pairs.accounts.iter().find(|field| {
        pairs.iter().all(|pair| {
            let stored = field.values.get(pair.row).and_then(Option::as_deref);
            stored == pair.account.as_ref().map(ProviderAccount::as_str)
        })
    })?;
    Some(Claim::proven("provider_account", field.source.clone()))
}

fn named_place<'p>(payments: &'p Payments, role: &str) -> Option<&'p Place> {
    let name = payments.mapping.column(role)?;
    let mut places = payments.places.iter();
    places.find(|place| place.is_column() && place.column.name == name)
}

pub(crate) fn is_always_set(place: &Place, payments: &Payments) -> bool {
    place.values.len() == payments.rows.len()
}
