//! Finds the provider's ids by their values: in a column, or inside a JSON document.
//!
//! Stripe's ids are known by their form. Those of any provider are known if it has listed them, or answers to them.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use vocabulary::{self as names, Topic, mentions};

use mapping::ColumnRoleSource;

use super::Payments;
use crate::infer::basis::Claim;
use crate::infer::conventional;
use crate::sample::catalogue::{CatalogueColumn, ColumnTypeKind, StripeIdColumn, Table};
use crate::sample::charges::{ChargeRequest, Charges, SampledCharge};
use crate::sample::place::Place;
use crate::sample::row::Row;
use crate::sample::{Missing, Sample, Sampled};

/// The prefixes of Stripe's ids that lead to a charge. The most direct one comes first.
const STRIPE_ID_PREFIXES: &[&str] = &["pi", "ch", "py", CHECKOUT_SESSION_PREFIX, "in", "po"];

/// The id prefix of a Checkout Session, which exists before its payment intent does.
const CHECKOUT_SESSION_PREFIX: &str = "cs";

/// What follows the id in a client secret.
const SECRET_MARK: &str = "_secret_";

/// A shorter id may equal a row number by chance.
pub(crate) const MIN_ID_LENGTH: usize = 6;

/// The maximum number of places that are combined into one expression.
pub(crate) const MAX_PLACES: usize = 3;

/// The number of tables with conventional names or columns whose newest rows are searched.
pub(crate) const MAX_SEARCHED_TABLES: usize = 8;

/// The number of columns about whose values the provider is asked, and the number of values of each.
const MAX_ASKED_COLUMNS: usize = 4;
pub(crate) const ASKED_VALUES: usize = 3;

/// A place that holds a provider's ids.
#[derive(Debug, Clone)]
pub(crate) struct IdPlace {
    pub place: Place,
    form: Form,
}

/// From the most to the least direct way to the charge.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Form {
    /// The positions in [`STRIPE_ID_PREFIXES`] of the prefixes that occur.
    Stripe(BTreeSet<usize>),
    /// The id is the beginning of a client secret, whose rest must not be shown or sent.
    ClientSecret,
    Charge,
    /// Another id of the charge, such as our merchant reference.
    Alias,
    Checkout,
}

impl Form {
    fn of(id: &str, found: &SampledCharge) -> Self {
        let checkouts = &found.charge.details.checkouts;
        if found.id() == id {
            Self::Charge
        } else if checkouts.iter().any(|checkout| checkout.as_str() == id) {
            Self::Checkout
        } else {
            Self::Alias
        }
    }
}

/// Returns the position of a Stripe id's prefix. A word such as `in_progress` and a client secret are no ids.
fn id_prefix_position(value: &str) -> Option<usize> {
    let (prefix, rest) = value.split_once('_')?;
    let is_id = rest.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
        && rest
            .chars()
            .any(|c| c.is_ascii_digit() || c.is_ascii_uppercase())
        && !rest.contains(SECRET_MARK);
    STRIPE_ID_PREFIXES
        .iter()
        .position(|known| is_id && *known == prefix)
}

pub(crate) fn is_provider_id(value: &str) -> bool {
    id_prefix_position(value).is_some()
}

/// The SQL condition that a text has the form of Stripe's ids.
pub(crate) fn looks_like_provider_id_sql(expression: &str) -> String {
    format!("{expression} ~ '^({})_'", STRIPE_ID_PREFIXES.join("|"))
}

impl IdPlace {
    /// Returns the places that hold ids of Stripe's form or of listed charges, the best first.
    pub fn all(table: &Table, rows: &[Row], charges: &Charges) -> Vec<Self> {
        let columns = table.columns.iter().filter(|column| {
            matches!(
                column.kind(),
                ColumnTypeKind::Text
                    | ColumnTypeKind::Json
                    | ColumnTypeKind::Uuid
                    | ColumnTypeKind::Whole
            )
        });
        let places: Vec<Place> = columns
            .flat_map(|column| Place::in_column(column, rows))
            .collect();
        Self::among(&places, charges)
    }

    fn among(places: &[Place], charges: &Charges) -> Vec<Self> {
        let mut found: Vec<Self> = places.iter().filter_map(Self::with_stripe_ids).collect();
        if found.is_empty() {
            found.extend(places.iter().filter_map(Self::with_client_secrets));
        }
        if found.is_empty() {
            found.extend(
                places
                    .iter()
                    .filter_map(|place| Self::with_listed_ids(place, charges)),
            );
        }
        // An id that many rows share, such as that of the payout which settled them, identifies no payment.
        found.retain(|ids| ids.place.distinct_texts().len() * 3 > ids.place.values.len());
        found.sort_by_cached_key(Self::rank);
        found
    }

    fn rank(&self) -> impl Ord + use<> {
        let form = match &self.form {
            Form::Stripe(prefixes) => Form::Stripe(prefixes.iter().take(1).copied().collect()),
            form @ (Form::ClientSecret | Form::Charge | Form::Alias | Form::Checkout) => {
                form.clone()
            }
        };
        let place = &self.place;
        (
            !place.is_column(),
            form,
            Reverse(place.values.len()),
            place.path.len(),
        )
    }

    fn with_stripe_ids(place: &Place) -> Option<Self> {
        let texts = place.values.values().filter_map(|value| value.as_str());
        let prefixes: BTreeSet<usize> = texts.filter_map(id_prefix_position).collect();
        prefixes.first()?;
        let mut place = place.clone();
        place
            .values
            .retain(|_, value| value.as_str().is_some_and(is_provider_id));
        Some(Self {
            place,
            form: Form::Stripe(prefixes),
        })
    }

    fn with_client_secrets(place: &Place) -> Option<Self> {
        let ids = place.values.iter().filter_map(|(position, value)| {
            let (id, _) = value.as_str()?.split_once(SECRET_MARK)?;
            (place.is_column() && is_provider_id(id)).then(|| (*position, id.into()))
        });
        let values: std::collections::BTreeMap<_, _> = ids.collect();
        values.first_key_value()?;
        let place = Place {
            values,
            ..place.clone()
        };
        Some(Self {
            place,
            form: Form::ClientSecret,
        })
    }

    fn with_listed_ids(place: &Place, charges: &Charges) -> Option<Self> {
        charges.listed.first()?;
        let mut ids = place.texts().filter(|id| id.len() >= MIN_ID_LENGTH);
        let form = ids.find_map(|id| Some(Form::of(&id, charges.listed_charge(&id)?)))?;
        Some(Self {
            place: place.clone(),
            form,
        })
    }

    fn is_whole_column(&self) -> bool {
        self.place.is_column() && self.form != Form::ClientSecret
    }

    fn is_stripes(&self) -> bool {
        matches!(self.form, Form::Stripe(_) | Form::ClientSecret)
    }

    pub fn holds_only_checkouts(&self) -> bool {
        let Form::Stripe(prefixes) = &self.form else {
            return self.form == Form::Checkout;
        };
        let mut names = prefixes
            .iter()
            .filter_map(|position| STRIPE_ID_PREFIXES.get(*position));
        names.all(|prefix| *prefix == CHECKOUT_SESSION_PREFIX)
    }

    pub fn sql(&self) -> String {
        let column = &self.place.column;
        if self.form == Form::ClientSecret {
            return format!("split_part({}, '{SECRET_MARK}', 1)", column.written);
        }
        if self.place.is_column() || column.kind() == ColumnTypeKind::Json {
            return self.place.sql();
        }
        // A cast to json would fail every query as soon as one row is empty or malformed. A pattern cannot fail.
        let (name, key) = (&column.written, self.place.name());
        let Form::Stripe(prefixes) = &self.form else {
            return format!("substring({name} from '\"{key}\" *: *\"?([^\",}} ]+)')");
        };
        let prefixes = prefixes
            .iter()
            .filter_map(|position| STRIPE_ID_PREFIXES.get(*position));
        let prefixes = prefixes.copied().collect::<Vec<_>>().join("|");
        format!("substring({name} from '\"{key}\" *: *\"((?:{prefixes})_[A-Za-z0-9_]+)\"')")
    }
}

pub(crate) fn stripe_id_columns(table: &Table, rows: &[Row]) -> Vec<StripeIdColumn> {
    let places = IdPlace::all(table, rows, &Charges::default()).into_iter();
    places
        .map(|ids| StripeIdColumn {
            is_whole_value: ids.is_whole_column(),
            are_checkouts: ids.holds_only_checkouts(),
            name: ids.place.column.name,
        })
        .collect()
}

/// Returns the catalogue in which the tables that their names recommend say where they hold Stripe's ids.
pub(crate) fn note_in_likely_tables(sample: &Sample) -> Sampled<Vec<Table>> {
    let mut likely = conventional::likely_payment_tables(&sample.tables);
    likely.truncate(MAX_SEARCHED_TABLES);
    Missing::gather(sample.tables.iter().map(|table| {
        let mut table = table.clone();
        if likely.contains(&&table) {
            table.stripe_ids = stripe_id_columns(&table, sample.newest_rows(&table)?);
        }
        Ok(table)
    }))
}

/// Where the payments store the provider's ids.
#[derive(Default)]
pub(crate) struct StoredIds {
    pub claim: Option<Claim>,
    pub are_stripes: bool,
}

pub(crate) fn find(sample: &Sample, payments: &Payments) -> Sampled<StoredIds> {
    let mapping = &payments.mapping;
    let mut places = IdPlace::among(&payments.places, &sample.charges);
    let named = mapping.column("provider_ref");
    // A service may give its own rows ids that look like Stripe's.
    let is_own =
        |ids: &IdPlace| ids.is_whole_column() && mapping.column("id") == Some(ids.place.name());
    if places.iter().any(|ids| !is_own(ids)) || named.is_some() {
        places.retain(|ids| !ids.is_stripes() || !is_own(ids));
    }
    if places.first().is_some_and(IdPlace::is_stripes) {
        return Ok(StoredIds {
            claim: with_fallbacks(&places).map(|source| Claim::proven("provider_ref", source)),
            are_stripes: true,
        });
    }

    let answering = columns_known_to_provider(sample, payments)?;
    if !answering.is_empty() {
        places = answering;
    }
    if let Some(source) = first_two(&places) {
        let names: Vec<&str> = places.iter().take(2).map(|ids| ids.place.name()).collect();
        let evidence = format!("The provider knows the ids in {}.", names.join(" and "));
        return Ok(StoredIds {
            claim: Some(Claim::proven("provider_ref", source).because(evidence)),
            are_stripes: false,
        });
    }
    Ok(StoredIds::default())
}

/// Reads the id from the best place, and from others that have one in rows where the best has none.
fn with_fallbacks(places: &[IdPlace]) -> Option<ColumnRoleSource> {
    let mut covered = BTreeSet::new();
    let mut chosen = Vec::new();
    for ids in places {
        // Even if every sampled row is paid, a stuck one would have only its session.
        let is_stored_first = ids.is_whole_column() && ids.holds_only_checkouts();
        let rows = ids.place.values.keys();
        if is_stored_first || !rows.clone().all(|row| covered.contains(row)) {
            covered.extend(rows.copied());
            chosen.push(ids);
        }
    }
    chosen.truncate(MAX_PLACES);
    combine(&chosen, "")
}

/// A payment that is not finished often has only the id of its checkout, in a column of its own.
fn first_two(places: &[IdPlace]) -> Option<ColumnRoleSource> {
    let count = if places.first()?.place.column.required {
        1
    } else {
        2
    };
    combine(&places.iter().take(count).collect::<Vec<_>>(), "::text")
}

fn combine(places: &[&IdPlace], cast: &str) -> Option<ColumnRoleSource> {
    let parts = places.iter().map(|ids| {
        let cast = if ids.place.is_column() { cast } else { "" };
        format!("nullif({}{cast}, '')", ids.sql())
    });
    Some(match places {
        [] => return None,
        [only] if only.is_whole_column() => only.place.source(),
        [only] => ColumnRoleSource::Sql(only.sql()),
        _ => ColumnRoleSource::Sql(format!(
            "coalesce({})",
            parts.collect::<Vec<_>>().join(", ")
        )),
    })
}

fn columns_known_to_provider(sample: &Sample, payments: &Payments) -> Sampled<Vec<IdPlace>> {
    let may_hold_ids = |column: &CatalogueColumn| {
        match payments.mapping.field_mapped_to_column(&column.name) {
            // A service may store the provider's id as its own.
            Some("id") => column.is_text(),
            Some(role) => role == "provider_ref",
            None => is_called_an_id(&payments.table, column),
        }
    };
    let mut places: Vec<&Place> = payments.places.iter().collect();
    places.retain(|place| place.is_column() && may_hold_ids(&place.column));
    let is_paid = payments.are_in(sample, &["succeeded"])?;
    ask_provider_about(sample, places, &is_paid)
}

/// Returns the text columns of a table whose ids the provider knows, although its list does not show them.
pub(crate) fn unlisted_ids(sample: &Sample, table: &Table, rows: &[Row]) -> Sampled<Vec<IdPlace>> {
    let mut places = Place::all(table, rows);
    places.retain(|place| {
        place.is_column() && place.column.is_text() && is_called_an_id(table, &place.column)
    });
    ask_provider_about(sample, places.iter().collect(), &[])
}

/// Asks the provider about a few values of each column, those of paid rows first. Names cannot decide between the
/// columns, because an `external_id` may be ours or the provider's.
fn ask_provider_about(
    sample: &Sample,
    mut places: Vec<&Place>,
    is_paid: &[bool],
) -> Sampled<Vec<IdPlace>> {
    places.sort_by_key(|place| {
        let name = place.name();
        (
            !names::PROVIDER_REF.has(name),
            !mentions(name, &[Topic::Provider, Topic::Payment]),
        )
    });
    let mut known = Vec::new();
    for place in places.into_iter().take(MAX_ASKED_COLUMNS) {
        let mut rows = rows_to_ask_about(place);
        rows.sort_by_key(|row| is_paid.get(*row) != Some(&true));
        let ids = rows.into_iter().filter_map(|row| place.text(row));
        for id in ids.take(ASKED_VALUES) {
            let request = ChargeRequest {
                id: id.clone(),
                accounts: Vec::new(),
            };
            if let [Some(found)] = sample.charges.read(vec![request])?[..] {
                known.push(IdPlace {
                    place: place.clone(),
                    form: Form::of(&id, found),
                });
                break;
            }
        }
    }
    known.sort_by_key(|ids| ids.form.clone());
    Ok(known)
}

/// Returns the rows that have a value, beginning with a few from all over the sample. The newest may all be checkouts
/// that were never paid.
pub(crate) fn rows_to_ask_about(place: &Place) -> Vec<usize> {
    let stride = place.values.len().div_ceil(ASKED_VALUES).max(1);
    let mut rows: Vec<(usize, usize)> = place.values.keys().copied().enumerate().collect();
    rows.sort_by_key(|(position, _)| position % stride);
    rows.into_iter().map(|(_, row)| row).collect()
}

/// Only what is called an id is sent to the provider.
fn is_called_an_id(table: &Table, column: &CatalogueColumn) -> bool {
    let has = |topics: &[Topic]| mentions(&column.name, topics);
    let other_things = [
        Topic::Owner,
        Topic::Card,
        Topic::Refund,
        Topic::Log,
        Topic::Key,
    ];
    column.may_be_id()
        && has(&[Topic::Id])
        && !has(&other_things)
        && (!column.is_whole() || has(&[Topic::Provider, Topic::Payment]))
        && !table.is_foreign_key_column(column)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn statuses_secrets_and_non_payment_ids_are_not_provider_ids() {
        for id in ["pi_3NqA8kLx02", "cs_test_a1B2", "py_1", "in_1PqR"] {
            assert!(is_provider_id(id), "{id}");
        }
        for other in [
            "in_progress",
            "pi_3Nq_secret_Yx1",
            "cus_9Ab",
            "re_3Nq",
            "pi_",
            "pi_1 failed",
        ] {
            assert!(!is_provider_id(other), "{other}");
        }
    }
}
