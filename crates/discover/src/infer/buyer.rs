//! Finds the buyer: the customer and the e-mail address that vary as the provider's payer does.
//!
//! A name cannot tell the buyer's address from the seller's. Taking the wrong one would show a customer the payments of
//! strangers.

use std::collections::{BTreeMap, BTreeSet};

use vocabulary as names;

use super::basis::{Basis, Claim};
use super::field::{self, OwnOrParentTableColumn};
use super::orders::DiscoveredOrderTable;
use super::payments::Payments;
use super::payments::pairs::Pair;
use crate::sample::catalogue::{CatalogueColumn, Table};
use crate::sample::{Missing, Sample, Sampled};

/// The number of payers from which their values are compared.
const MIN_PAYERS: usize = 3;

/// A buyer may be several customers at the provider, as with guest checkouts, but hardly this many on average.
const MAX_PAYERS_PER_BUYER: usize = 8;

/// Without payers, an address is the shop's own if this many payments have no other.
const PAYMENTS_WITH_ONE_ADDRESS: usize = 20;

/// How the values of a field compare with the payers of the rows' charges, from worst to best.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Fit {
    Contradicted,
    NotKnown,
    /// Several payers came back, and each has one value that no other has.
    Follows,
    /// The charges have the very values.
    Equal,
}

/// What a charge would have if it had the very value of a field.
type Shown = fn(&Pair) -> Option<&str>;

/// Claims `customer_id` and `email` for the payments, or for their orders if those are given.
pub(crate) fn find(
    sample: &Sample,
    payments: &Payments,
    order: Option<&DiscoveredOrderTable>,
) -> Sampled<Vec<Claim>> {
    let table = order.map_or(&payments.table, |order| &order.table);
    let best = |role,
                fields: Vec<(OwnOrParentTableColumn, bool)>,
                shown: Shown|
     -> Sampled<Option<Claim>> {
        let values = Missing::gather(fields.iter().map(|(field, _)| {
            let sql = order.map_or(field.value_sql_for_alias("t"), |order| {
                order.order_field_sql_for_payment(field)
            });
            sample.evaluate(&payments.table, &payments.rows, &sql)
        }))?;
        let mut fitting = Vec::new();
        for ((field, is_named), values) in fields.iter().zip(values) {
            let fit = compare(payments, &values, shown, role == "email");
            if fit > Fit::NotKnown || (fit == Fit::NotKnown && *is_named) {
                fitting.push((fit, field));
            }
        }
        let best = fitting
            .into_iter()
            .min_by_key(|(fit, _)| std::cmp::Reverse(*fit));
        Ok(best.map(|(fit, field)| {
            let basis = if fit == Fit::NotKnown {
                Basis::Guess
            } else {
                Basis::Proven
            };
            Claim::new(role, field.to_mapped_source(), basis)
        }))
    };
    let mut addresses =
        Vec::from_iter(conventional_address(sample, table).map(|field| (field, true)));
    let named = table
        .columns_named(names::CUSTOMER_ID, CatalogueColumn::may_be_id)
        .into_iter();
    let mut customers: Vec<_> = named
        .map(|column| (OwnOrParentTableColumn::own(column), true))
        .collect();
    if !payments.pairs.is_empty() {
        let others = field::fields_holding(sample, table, is_address)?.into_iter();
        addresses.extend(others.map(|field| (field, false)));
        let others = table
            .columns
            .iter()
            .filter(|column| column.may_be_id() && !table.is_unique(column));
        customers.extend(others.map(|column| (OwnOrParentTableColumn::own(column), false)));
    }
    let email = best("email", addresses, |pair| {
        pair.charge.details.email.as_deref()
    })?;
    let own_address = email.as_ref().map(|claim| &claim.source);
    customers.retain(|(field, _)| Some(&field.to_mapped_source()) != own_address);
    let customer = best("customer_id", customers, |pair| {
        pair.charge.details.customer.as_deref()
    })?;
    Ok(email.into_iter().chain(customer).collect())
}

/// The address on the row itself or on its customer.
fn conventional_address(sample: &Sample, table: &Table) -> Option<OwnOrParentTableColumn> {
    if let Some(own) = table.column_named(names::EMAIL, CatalogueColumn::is_text) {
        return Some(OwnOrParentTableColumn::own(own));
    }
    let customer = table.column_named(names::CUSTOMER_ID, CatalogueColumn::may_be_id)?;
    let parent = field::parent_table_of_column(table, &customer.name, &sample.tables)?;
    Some(
        parent.joined_column(
            parent
                .table
                .column_named(names::EMAIL, CatalogueColumn::is_text)?,
        ),
    )
}

fn payer_of(pair: &Pair) -> Option<&str> {
    let details = &pair.charge.details;
    let payer = details.email.as_ref().or(details.customer.as_ref());
    payer.or(details.card.as_ref()).map(String::as_str)
}

/// With `must_be_equal`, values that always differ from those of the charges are somebody else's.
fn compare(
    payments: &Payments,
    values: &[Option<String>],
    shown: Shown,
    must_be_equal: bool,
) -> Fit {
    let (mut compared, mut equal, mut different) = (0, 0, 0);
    let mut by_payer: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    let mut distinct = BTreeSet::new();
    for pair in payments.pairs.iter() {
        let Some(Some(value)) = values.get(pair.row) else {
            continue;
        };
        compared += 1;
        match shown(pair) {
            Some(shown) if shown.eq_ignore_ascii_case(value) => equal += 1,
            Some(_) => different += 1,
            None => {}
        }
        distinct.insert(value);
        if let Some(payer) = payer_of(pair) {
            by_payer.entry(payer).or_default().push(value);
        }
    }
    let payers = by_payer.len();
    let is_shared = (payers >= MIN_PAYERS && distinct.len() == 1)
        || distinct.len() * MAX_PAYERS_PER_BUYER < payers
        || (payers == 0 && distinct.len() == 1 && compared >= PAYMENTS_WITH_ONE_ADDRESS);
    // A payer who came back bought from several sellers, and is still one buyer.
    let returning = by_payer.values().filter(|values| values.len() > 1);
    let is_changing =
        |values: &&Vec<&str>| values.iter().any(|value| Some(value) != values.first());
    let (changing, returning) = (
        returning.clone().filter(is_changing).count(),
        returning.count(),
    );
    let is_anothers = (returning >= MIN_PAYERS && changing * 2 > returning)
        || (must_be_equal && equal == 0 && different >= MIN_PAYERS);
    if equal * 2 > compared {
        Fit::Equal
    } else if is_shared || is_anothers {
        Fit::Contradicted
    } else if returning >= MIN_PAYERS && changing == 0 && distinct.len() == payers {
        Fit::Follows
    } else {
        Fit::NotKnown
    }
}

pub(crate) fn is_address(text: &str) -> bool {
    let parts = text.split_once('@');
    parts.is_some_and(|(name, host)| !name.is_empty() && host.contains('.'))
        && !text.contains([' ', '"'])
}
