//! Finds the column by which a payment names its order. An order is made for its payment, costs what the payment paid,
//! and has one buyer. A table that may be the orders and is not proven stays open for a person.

use std::collections::{BTreeMap, BTreeSet};

use chrono::TimeDelta;
use mapping::{ColumnRoleSource, Relation};
use payments::links::LinkedIdKind;
use vocabulary::{self as names, Topic};

use super::{SampledOrder, states};
use crate::ask::Answers;
use crate::infer::basis::Basis::{Answered, Guess, Proven};
use crate::infer::basis::Claim;
use crate::infer::field::{self, ParentTable};
use crate::infer::links::{self, field_holding};
use crate::infer::payments::Payments;
use crate::infer::proposal::{OpenTable, ProposedTableMapping};
use crate::infer::records;
use crate::sample::catalogue::{CatalogueColumn, CatalogueForeignKey, Table};
use crate::sample::row::{self, Row};
use crate::sample::{Missing, Sample, Sampled};

/// The maximum number of references that are tested.
const MAX_REFERENCES: usize = 24;

/// The number of payments from which equal amounts or shared values count.
const MIN_PAYMENTS: usize = 3;

/// The claim of `order_id` with the reference that it rests on, and the tables that only a person can judge.
#[derive(Default)]
pub(crate) struct OrderReference {
    claim: Option<Claim>,
    link: Option<CatalogueForeignKey>,
    pub open: Vec<OpenTable>,
}

impl OrderReference {
    /// A reference that no constraint declares becomes the first foreign key of the payments' table.
    pub fn apply(&self, payments: &mut Payments, answers: &Answers) {
        if let Some(link) = &self.link {
            refer_first(&mut payments.table, &mut payments.mapping, link.clone());
        }
        payments.accept(self.claim.clone(), answers);
    }
}

/// Makes a reference the first foreign key of the payments, and frees its column of any other role than the id.
pub(crate) fn refer_first(
    table: &mut Table,
    mapping: &mut ProposedTableMapping,
    link: CatalogueForeignKey,
) {
    if let Some((column, _)) = link.main_pair()
        && !matches!(
            mapping.field_mapped_to_column(column),
            Some("id" | "order_id")
        )
    {
        mapping.unmap_column(column);
    }
    table.links.retain(|known| *known != link);
    table.links.insert(0, link);
}

/// What the rows say about a reference, from worst to best.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Fit {
    None,
    /// The rows could be orders, and as well something that many buy.
    Possible,
    /// Only conventional names speak for it.
    Named,
    Shown,
    /// The charges name the rows too.
    InCharges,
}

pub(crate) fn choose(sample: &Sample, payments: &Payments) -> Sampled<OrderReference> {
    let mapping = &payments.mapping;
    let is_answered = mapping.basis_of("order_id") == Some(Answered);
    let mut parents = in_catalogue(&sample.tables, &payments.table);
    if is_answered {
        if super::parent(sample, payments).is_some() {
            return Ok(OrderReference::default());
        }
        parents.retain(|parent| mapping.column("order_id") == Some(&parent.column.name));
    } else if names::ORDERS.has_table(&payments.table.name) {
        return Ok(OrderReference::default());
    } else {
        parents.extend(by_values(sample, payments)?);
    }
    parents.truncate(MAX_REFERENCES);
    let fits = Missing::gather(parents.iter().map(|parent| test(sample, payments, parent)))?;
    let mut tested: Vec<(Fit, &ParentTable<'_>)> = fits.into_iter().zip(&parents).collect();
    tested.retain(|(fit, _)| *fit != Fit::None);
    // A charge may name the cart although the payment has an order too.
    tested.sort_by_key(|(fit, parent)| {
        let is_order = *fit >= Fit::Shown && names::ORDERS.has_table(&parent.table.name);
        std::cmp::Reverse((is_order, *fit))
    });
    if let Some((fit, parent)) = tested.first().filter(|(fit, _)| *fit >= Fit::Named) {
        let basis = if *fit == Fit::Named { Guess } else { Proven };
        return Ok(OrderReference {
            claim: Some(Claim::new("order_id", parent.column.source(), basis)),
            link: Some(parent.as_foreign_key()),
            open: Vec::new(),
        });
    }
    let is_open = |column: &str| {
        tested
            .iter()
            .any(|(_, parent)| parent.column.name == column)
    };
    let open = tested.iter().map(|(_, parent)| {
        let evidence = format!("the payments refer to it by {}", parent.column.name);
        OpenTable::new(parent.table, Relation::Orders, evidence)
    });
    Ok(OrderReference {
        claim: named_by_charges(payments, is_open).or_else(|| in_documents(payments)),
        link: None,
        open: open.collect(),
    })
}

fn test(sample: &Sample, payments: &Payments, parent: &ParentTable<'_>) -> Sampled<Fit> {
    let (table, rows) = (&payments.table, &payments.rows);
    let is_declared = table
        .referenced_column(parent.column, parent.table)
        .is_some();
    let is_named = names::ORDERS.has_table(&parent.table.name)
        || (is_declared && names::ORDER_ID.has(&parent.column.name));
    let is_buyer = payments.mapping.column("customer_id") == Some(&parent.column.name);
    if is_buyer || records::holds_requests(parent.table) {
        return Ok(Fit::None);
    }
    let parents = parent.parents_of(sample, rows)?;
    let with_key = rows
        .iter()
        .filter(|row| parent.key_in(row).is_some())
        .count();
    let found = parents.iter().flatten().count();
    if (found == 0 && !rows.is_empty()) || found * 10 < with_key * 9 {
        return Ok(Fit::None);
    }
    let is_paid = payments.are_in(sample, &["succeeded"])?;
    let amounts = payments.values(sample, "amount")?;
    let same = parents.iter().zip(&amounts);
    let same = same.filter(|(row, amount)| has_amount(parent.table, **row, amount.as_deref()));
    let has_same_amount = found >= MIN_PAYMENTS && same.count() * 5 >= found * 4;
    let is_in_charges = is_named_by_charges(payments, parent, &parents);
    let shown = if is_in_charges {
        Fit::InCharges
    } else {
        Fit::Shown
    };
    if is_named {
        let is_shown = is_declared || has_same_amount || is_in_charges;
        return Ok(if is_shown { shown } else { Fit::Named });
    }
    // A product is paid again and again, and a ledger's row exists only once the payment is paid.
    let keys: BTreeSet<_> = rows.iter().filter_map(|row| parent.key_in(row)).collect();
    let mut unpaid = parents
        .iter()
        .zip(&is_paid)
        .filter(|(_, is_paid)| !**is_paid)
        .peekable();
    let comes_later = unpaid.peek().is_some() && unpaid.all(|(row, _)| row.is_none());
    if keys.len() * 2 <= with_key || comes_later || !(is_declared || has_same_amount) {
        return Ok(Fit::None);
    }
    let orders = parents.iter().zip(&is_paid).filter_map(|(row, is_paid)| {
        Some(SampledOrder {
            row: (*row)?,
            paid: is_paid.then_some(0.0),
        })
    });
    let orders: Vec<SampledOrder<'_>> = orders.collect();
    let follows = states::following_column(parent.table, &orders).is_some();
    let has_state = follows || states::has_conventional_state(parent.table);
    let is_fresh = follows || is_made_for_payment(sample, payments, parent, &parents)?;
    let is_owner = names::mentions(&parent.table.name, &[Topic::Owner, Topic::Card]);
    if is_fresh
        && (has_same_amount || (is_in_charges && has_state && !is_owner))
        && !has_several_buyers(sample, payments, parent)?
    {
        return Ok(shown);
    }
    let waits = states::has_unpaid_status(parent.table, &orders);
    let is_possible =
        has_same_amount || (!is_owner && (waits || (has_state && (is_fresh || is_in_charges))));
    Ok(if is_possible {
        Fit::Possible
    } else {
        Fit::None
    })
}

/// Whether a row has the amount in any column, in the same or the other unit.
fn has_amount(table: &Table, row: Option<&Row>, amount: Option<&str>) -> bool {
    let (Some(row), Some(Ok(amount))) = (row, amount.map(str::parse::<f64>)) else {
        return false;
    };
    let mut totals = table
        .number_columns()
        .filter_map(|column| row.get(&column.name)?.as_f64());
    totals.any(|total| {
        [1.0, 100.0, 0.01]
            .iter()
            .any(|factor| (total - amount * factor).abs() < 0.001)
    })
}

fn is_named_by_charges(
    payments: &Payments,
    parent: &ParentTable<'_>,
    parents: &[Option<&Row>],
) -> bool {
    let columns = parent.table.columns.iter();
    let mut ids = columns
        .filter(|column| *column == parent.target || links::may_identify_row(parent.table, column));
    ids.any(|column| {
        let values = parents
            .iter()
            .map(|row| row::column_text((*row)?, &column.name));
        let values: Vec<Option<String>> = values.collect();
        let field = field_holding(payments, &values, |name| {
            links::may_name(LinkedIdKind::Order, name, payments, &values)
        });
        field.is_some_and(|field| field.values * 2 > field.matches)
    })
}

/// Whether most rows were made within a day before their payment.
fn is_made_for_payment(
    sample: &Sample,
    payments: &Payments,
    parent: &ParentTable<'_>,
    parents: &[Option<&Row>],
) -> Sampled<bool> {
    let Some(made) = parent.table.created_column() else {
        return Ok(false);
    };
    let begun = payments.values(sample, "created_at")?;
    let fresh = parents.iter().zip(&begun).filter(|(row, begun)| {
        let made = row.and_then(|row| row::column_text(row, &made.name));
        let times =
            row::time(made.as_deref(), sample.now).zip(row::time(begun.as_deref(), sample.now));
        times.is_some_and(|(made, begun)| (begun - made).abs() < TimeDelta::days(1))
    });
    Ok(fresh.count() * 2 > parents.iter().flatten().count())
}

/// Whether different people have paid for one row.
fn has_several_buyers(
    sample: &Sample,
    payments: &Payments,
    parent: &ParentTable<'_>,
) -> Sampled<bool> {
    let customers = payments.values(sample, "customer_id")?;
    let mut buyers: BTreeMap<_, BTreeSet<String>> = BTreeMap::new();
    for (position, (row, customer)) in payments.rows.iter().zip(customers).enumerate() {
        let pair = payments.pairs.of_row(position);
        let buyer = customer.or_else(|| pair?.charge.details.email.clone());
        if let Some(key) = parent.key_in(row) {
            buyers.entry(key).or_default().extend(buyer);
        }
    }
    Ok(buyers.values().any(|buyers| buyers.len() > 1))
}

/// Returns a column without a table that the charges repeat as their order. A value is taken for an order if the
/// charge's field is called so, or if several attempts share it and no two paid charges do.
fn named_by_charges(payments: &Payments, is_open: impl Fn(&str) -> bool) -> Option<Claim> {
    let mut places = payments.places.iter().filter(|place| {
        let role = payments.mapping.field_mapped_to_column(&place.column.name);
        place.is_column()
            && role.is_none_or(|role| role == "order_id")
            && !is_open(&place.column.name)
            && links::may_identify_row(&payments.table, &place.column)
    });
    places.find_map(|place| {
        let values: Vec<Option<String>> = row::texts(&payments.rows, &place.column.name).collect();
        let field = field_holding(payments, &values, |name| {
            links::may_name(LinkedIdKind::Order, name, payments, &values)
        })?;
        let paid: Vec<String> = payments
            .pairs
            .paid()
            .filter_map(|pair| place.text(pair.row))
            .collect();
        let is_paid_once = paid.iter().collect::<BTreeSet<_>>().len() == paid.len();
        let has_retries = place.distinct_texts().len() < place.values.len();
        let evidence = format!(
            "The order is {}, because the charges have it in {}.",
            place.name(),
            field.name
        );
        (names::ORDER_ID.has(links::last_key(&field.name)) || (is_paid_once && has_retries))
            .then(|| Claim::proven("order_id", place.source()).because(evidence))
    })
}

/// Guesses a key of a document that is named like the order's id, and that nearly every payment has.
fn in_documents(payments: &Payments) -> Option<Claim> {
    let mut keys = payments
        .places
        .iter()
        .filter(|place| !place.is_column() && place.is_always_readable);
    let place = keys.find(|place| {
        names::ORDER_ID.has(place.name())
            && place.values.len() * 10 >= payments.rows.len() * 9
            && place.distinct_texts().len() * 2 > place.values.len()
    })?;
    (!payments.mapping.has("order_id"))
        .then(|| Claim::new("order_id", ColumnRoleSource::Sql(place.sql()), Guess))
}

/// Returns the foreign keys, and the references from a conventional column to a conventional table of orders.
pub(crate) fn in_catalogue<'t>(tables: &'t [Table], table: &'t Table) -> Vec<ParentTable<'t>> {
    let mut parents = field::parent_tables(table, tables);
    for column in table.columns_named(names::ORDER_ID, CatalogueColumn::may_be_id) {
        if table.is_foreign_key_column(column) {
            continue;
        }
        let orders = tables
            .iter()
            .filter(|other| names::ORDERS.has_table(&other.name));
        for other in orders.filter(|other| other.written != table.written) {
            parents.extend(references(table, column, other));
        }
    }
    parents
}

/// Returns the tables whose keys are the values of a column that the charges repeat, or that is named like an order's id.
fn by_values<'t>(sample: &'t Sample, payments: &'t Payments) -> Sampled<Vec<ParentTable<'t>>> {
    let table = &payments.table;
    let mut found = Vec::new();
    for column in &table.columns {
        let values: Vec<Option<String>> = row::texts(&payments.rows, &column.name).collect();
        let is_likely = match payments.mapping.field_mapped_to_column(&column.name) {
            Some(role) => role == "order_id",
            None => field_holding(payments, &values, |_| true).is_some(),
        };
        if !is_likely || table.is_foreign_key_column(column) || table.holds_provider_ids(column) {
            continue;
        }
        let values: BTreeSet<String> = values.into_iter().flatten().collect();
        let others = sample
            .tables
            .iter()
            .filter(|other| other.written != table.written && !other.refers_to(table));
        let parents: Vec<ParentTable<'t>> = others
            .flat_map(|other| references(table, column, other))
            .collect();
        let glances = Missing::gather(parents.iter().map(|parent| sample.glance(parent.table)))?;
        for (parent, rows) in parents.into_iter().zip(glances) {
            let keys = row::distinct_texts(rows, &parent.target.name);
            if keys.intersection(&values).count() >= MIN_PAYMENTS {
                found.push(parent);
            }
        }
    }
    Ok(found)
}

/// The ways in which a column may refer to a table without a constraint: to any unique column of its type.
pub(crate) fn references<'t>(
    table: &'t Table,
    column: &'t CatalogueColumn,
    other: &'t Table,
) -> impl Iterator<Item = ParentTable<'t>> {
    let targets = other.columns.iter().filter(move |target| {
        target.kind() == column.kind()
            && (other.is_unique(target) || other.primary_key_column() == Some(target))
    });
    targets.map(move |target| {
        let scope = other
            .key_scope()
            .filter_map(|theirs| Some((table.column(&theirs.name)?, theirs)));
        ParentTable {
            column,
            table: other,
            target,
            scope: scope.collect(),
        }
    })
}
