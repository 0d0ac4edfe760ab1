//! Finds the buyer: the customer and the e-mail address that vary as the provider's payer does.
//!
//! A name cannot tell the buyer's address from the seller's. Taking the wrong one would show a customer the payments of
//! strangers.

use std::collections::{BTreeMap, BTreeSet};

use mapping::ColumnRoleSource;

use super::basis::{Basis, Claim};
use super::field::{self, OwnOrParentTableColumn};
use super::names::lexicon::WordMeaning;
use super::names::means_any;
use super::names::roles::CUSTOMER_ID_COLUMN_RULES;
use super::names::scoring::best_scoring_column;
use super::orders::DiscoveredOrderTable;
use super::payments::Payments;
use super::payments::pairs::Pair;
use crate::ask::Answers;
use crate::sample::catalogue::{CatalogueColumn, ColumnTypeKind, Table};
use crate::sample::{Missing, Sample, Sampled};

/// The number of payers from which their values are compared.
const MIN_PAYERS: usize = 3;

/// A buyer may be several customers at the provider, as with guest checkouts, but hardly this many on average.
const MAX_PAYERS_PER_BUYER: usize = 8;

/// Without payers, an address is the shop's own if this many payments have no other.
const PAYMENTS_WITH_ONE_ADDRESS: usize = 20;

pub(crate) struct Buyer {
    own_email: Option<OwnOrParentTableColumn>,
    order_email: Option<OwnOrParentTableColumn>,
    order_customer: Option<String>,
    customer: Customer,
    evidence: Vec<String>,
}

enum Customer {
    AsNamed,
    Contradicted,
    Found(Claim),
}

impl Buyer {
    pub fn apply(
        self,
        payments: &mut Payments,
        order: Option<&mut DiscoveredOrderTable>,
        answers: &Answers,
    ) {
        let mut claims = Vec::new();
        match self.customer {
            Customer::AsNamed => {}
            Customer::Contradicted => drop(payments.mapping.remove_field_mapping("customer_id")),
            Customer::Found(claim) => claims.push(claim),
        }
        // An address that has to be looked up in a parent adds nothing to the order's.
        if let Some(email) = self.own_email
            && (email.hop.is_none() || self.order_email.is_none())
        {
            claims.push(Claim::proven("email", email.to_mapped_source()));
        }
        payments.accept(claims, answers);
        payments.evidence.extend(self.evidence);
        if let Some(order) = order {
            order.email = self.order_email;
            order.customer_id = self.order_customer;
        }
    }
}

/// How the values of a field compare with the payers of the rows' charges, from worst to best.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Fit {
    Contradicted,
    NotKnown,
    /// The charges have the very values.
    Equal,
}

pub(crate) fn find(
    sample: &Sample,
    payments: &Payments,
    order: Option<&DiscoveredOrderTable>,
) -> Sampled<Buyer> {
    let mut evidence = Vec::new();
    let own_sql = |field: &OwnOrParentTableColumn| field.value_sql_for_alias("t");
    let own_email = find_email(sample, payments, &payments.table, &own_sql, &mut evidence)?;
    let (mut order_email, mut order_customer) = (None, None);
    if let Some(order) = order.filter(|order| order.hop.is_some()) {
        let sql = |field: &OwnOrParentTableColumn| order.order_field_sql_for_payment(field);
        order_email = find_email(sample, payments, &order.table, &sql, &mut evidence)?;
        order_customer = find_order_customer(sample, payments, order)?;
    }
    let customer = find_customer(sample, payments, &mut evidence)?;
    Ok(Buyer {
        own_email,
        order_email,
        order_customer,
        customer,
        evidence,
    })
}

/// Prefers an address that the charges have to the one that the names suggest.
fn find_email(
    sample: &Sample,
    payments: &Payments,
    table: &Table,
    sql: &dyn Fn(&OwnOrParentTableColumn) -> String,
    evidence: &mut Vec<String>,
) -> Sampled<Option<OwnOrParentTableColumn>> {
    let named = field::find_email_field(table, &sample.tables);
    if payments.pairs.is_empty() {
        return Ok(named);
    }
    let others = field::fields_holding(sample, table, is_address)?.into_iter();
    let mut fitting = Vec::new();
    for field in named
        .clone()
        .into_iter()
        .chain(others.filter(|other| Some(other) != named.as_ref()))
    {
        let values = sample.evaluate(&payments.table, &payments.rows, &sql(&field))?;
        let fit = compare(payments, &values, |pair| {
            pair.charge.details.email.as_deref()
        });
        let is_named = Some(&field) == named.as_ref();
        if is_named && fit == Fit::Contradicted {
            evidence.push(not_the_buyers(&field.name));
        }
        if fit == Fit::Equal || (is_named && fit == Fit::NotKnown) {
            fitting.push((std::cmp::Reverse(fit), field));
        }
    }
    Ok(fitting
        .into_iter()
        .min_by_key(|(fit, _)| *fit)
        .map(|(_, field)| field))
}

fn find_customer(
    sample: &Sample,
    payments: &Payments,
    evidence: &mut Vec<String>,
) -> Sampled<Customer> {
    let (table, mapping) = (&payments.table, &payments.mapping);
    let customers: BTreeSet<&str> = payments
        .pairs
        .iter()
        .filter_map(provider_customer)
        .collect();
    if payments.pairs.is_empty() || mapping.basis_of("customer_id") == Some(Basis::Answered) {
        return Ok(Customer::AsNamed);
    }
    let mut result = Customer::AsNamed;
    if let Some(name) = mapping.column("customer_id") {
        if compare(
            payments,
            &payments.values(sample, "customer_id")?,
            provider_customer,
        ) != Fit::Contradicted
        {
            return Ok(result);
        }
        evidence.push(not_the_buyers(name));
        result = Customer::Contradicted;
    }
    for field in field::fields_holding(sample, table, |text| customers.contains(text))? {
        let values = sample.evaluate(table, &payments.rows, &field.value_sql_for_alias("t"))?;
        let own = field.hop.as_ref().map(|hop| &hop.column);
        let column = table
            .columns
            .iter()
            .find(|column| own.map_or(column.name == field.name, |own| column.written == *own));
        // A reference to a saved payment method gives both the provider and the payer.
        let is_free = |column: &&CatalogueColumn| {
            matches!(
                mapping.field_mapped_to_column(&column.name),
                None | Some("provider")
            )
        };
        if let Some(column) = column.filter(is_free)
            && compare(payments, &values, provider_customer) == Fit::Equal
        {
            let source = ColumnRoleSource::One(column.name.clone());
            return Ok(Customer::Found(Claim::proven("customer_id", source)));
        }
    }
    Ok(result)
}

/// Returns the column of the orders that has one value for each of the provider's payers. Only payers who came back tell
/// it from the order's own ids, so without enough of them the column also has to be named like a customer.
fn find_order_customer(
    sample: &Sample,
    payments: &Payments,
    order: &DiscoveredOrderTable,
) -> Sampled<Option<String>> {
    let payers: BTreeSet<&str> = payments.pairs.iter().filter_map(payer_of).collect();
    if payers.len() < MIN_PAYERS {
        return Ok(None);
    }
    let named = best_scoring_column(&CUSTOMER_ID_COLUMN_RULES, &order.table, &[]);
    let named = named.map(|(column, _)| column);
    let mut candidates = Vec::from_iter(named);
    if payments.pairs.iter().count() >= payers.len() + MIN_PAYERS {
        let columns = order.table.columns.iter();
        candidates.extend(columns.filter(|column| may_name_customer(column, order)));
    }
    let read = |column: &&CatalogueColumn| {
        let field = OwnOrParentTableColumn::from_column_without_join(column);
        let sql = order.order_field_sql_for_payment(&field);
        sample.evaluate(&payments.table, &payments.rows, &sql)
    };
    let all_values = Missing::gather(candidates.iter().map(read))?;
    for (column, values) in candidates.into_iter().zip(all_values) {
        let fits = match compare(payments, &values, provider_customer) {
            Fit::Contradicted => false,
            Fit::NotKnown => Some(column) == named || follows_returning_payers(payments, &values),
            Fit::Equal => true,
        };
        if fits {
            return Ok(Some(column.name.clone()));
        }
    }
    Ok(None)
}

fn may_name_customer(column: &CatalogueColumn, order: &DiscoveredOrderTable) -> bool {
    *column != order.key
        && (column.kind() == ColumnTypeKind::Uuid || means_any(&column.name, &[WordMeaning::Id]))
}

/// Whether several payers came back, and each payer has one value that no other has.
fn follows_returning_payers(payments: &Payments, values: &[Option<String>]) -> bool {
    let mut purchases: BTreeMap<(&str, &str), usize> = BTreeMap::new();
    for pair in payments.pairs.iter() {
        if let (Some(payer), Some(Some(value))) = (payer_of(pair), values.get(pair.row)) {
            *purchases.entry((payer, value)).or_default() += 1;
        }
    }
    let payers: BTreeSet<_> = purchases.keys().map(|(payer, _)| payer).collect();
    let distinct: BTreeSet<_> = purchases.keys().map(|(_, value)| value).collect();
    let returning = purchases.values().filter(|count| **count > 1).count();
    returning >= MIN_PAYERS && payers.len() == purchases.len() && distinct.len() == purchases.len()
}

fn payer_of(pair: &Pair) -> Option<&str> {
    let details = &pair.charge.details;
    let payer = details.email.as_ref().or(details.customer.as_ref());
    payer.or(details.card.as_ref()).map(String::as_str)
}

fn provider_customer(pair: &Pair) -> Option<&str> {
    pair.charge.details.customer.as_deref()
}

/// `shown` gives what a charge would have if it had the very value.
fn compare(
    payments: &Payments,
    values: &[Option<String>],
    shown: impl Fn(&Pair) -> Option<&str>,
) -> Fit {
    let mut equal = 0;
    let mut compared = 0;
    let mut by_payer: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    let mut distinct = BTreeSet::new();
    for pair in payments.pairs.iter() {
        let Some(Some(value)) = values.get(pair.row) else {
            continue;
        };
        compared += 1;
        equal += usize::from(shown(pair).is_some_and(|shown| shown.eq_ignore_ascii_case(value)));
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
    let changing = returning
        .clone()
        .filter(|values| values.windows(2).any(|two| two.first() != two.last()));
    let follows_another =
        returning.clone().count() >= MIN_PAYERS && changing.count() * 2 > returning.count();
    if equal * 2 > compared {
        Fit::Equal
    } else if is_shared || follows_another {
        Fit::Contradicted
    } else {
        Fit::NotKnown
    }
}

pub(crate) fn is_address(text: &str) -> bool {
    let parts = text.split_once('@');
    parts.is_some_and(|(name, host)| !name.is_empty() && host.contains('.'))
        && !text.contains([' ', '"'])
}

fn not_the_buyers(column: &str) -> String {
    format!(
        "{column} is not the buyer's, because it does not vary as the payer of the charges does."
    )
}
