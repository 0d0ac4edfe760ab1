//! Finds the column by which a payment names its order, by values before names: the order is the row that the charge
//! names, that costs what the payment paid, or that waits for a payment.

use std::collections::BTreeSet;

use chrono::TimeDelta;
use mapping::ColumnRoleSource;
use payments::links::LinkedIdKind;
use rehearsal::value::StoredTime;

use super::SampledOrder;
use super::states::{self, is_unpaid_order_status};
use crate::ask::Answers;
use crate::infer::basis::Basis::{self, Answered, Guess, Proven};
use crate::infer::basis::Claim;
use crate::infer::field::{self, ParentTable};
use crate::infer::links::{self, field_holding};
use crate::infer::names::identity::{self, is_same_word_or_plural};
use crate::infer::names::lexicon::WordMeaning as S;
use crate::infer::names::scoring::best_scoring_column;
use crate::infer::names::{means_any, name_meanings, roles, split_name_into_words};
use crate::infer::payments::Payments;
use crate::infer::proposal::{ProposedDatabaseMapping, ProposedTableMapping};
use crate::sample::catalogue::{CatalogueColumn, CatalogueForeignKey, ColumnTypeKind, Table};
use crate::sample::place::Place;
use crate::sample::row::{self, Row};
use crate::sample::{Missing, Sample, Sampled};

/// The maximum number of references that are tested.
const MAX_CANDIDATES: usize = 24;

/// The characters that may stand between a kind and an id, as in `sale,28`.
const SEPARATORS: &str = ",:/-_#. ";

/// The number of payments from which equal amounts or shared values count.
const MIN_PAYMENTS: usize = 3;

/// A way from the payments to a table that may hold their orders.
pub(crate) struct Reference<'t> {
    pub parent: ParentTable<'t>,
    /// Whether a constraint or a name suggests it.
    pub is_named: bool,
}

/// How well a reference fits the rows, from worst to best.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Fit {
    /// The rows exist, and the column is named after their table.
    Named,
    /// Some of the rows have a status such as `awaiting_payment`.
    AwaitsPayment,
    SameAmount,
    /// The charges name the rows in this field.
    InCharges(String),
}

/// The claim of `order_id`, and the reference that it rests on.
pub(crate) struct OrderReference {
    claim: Claim,
    link: Option<CatalogueForeignKey>,
}

impl OrderReference {
    /// A reference that no constraint declares becomes the first foreign key of the payments' table.
    pub fn apply(self, payments: &mut Payments, answers: &Answers) {
        if let Some(link) = self.link {
            refer_first(&mut payments.table, &mut payments.mapping, link);
        }
        payments.accept([self.claim], answers);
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

pub(crate) fn choose(
    sample: &Sample,
    payments: &Payments,
    proposal: &ProposedDatabaseMapping,
) -> Sampled<Option<OrderReference>> {
    let mapping = &payments.mapping;
    let mut chosen = None;
    if !identity::is_order_table(&payments.table) {
        chosen = choose_table(sample, payments, proposal)?;
    }
    let basis = chosen
        .as_ref()
        .map(|chosen| chosen.claim.basis)
        .or(mapping.basis_of("order_id"));
    if basis == Some(Answered)
        || (basis == Some(Proven) && (chosen.is_some() || !is_never_set(payments)))
    {
        return Ok(chosen);
    }
    let in_document =
        order_number_in_documents(&payments.places, payments.rows.len(), is_order_number_name);
    let without_table = in_document
        .map(|sql| Claim::proven("order_id", ColumnRoleSource::Sql(sql)))
        .or_else(|| column_named_by_charges(payments));
    Ok(match without_table {
        Some(claim) if chosen.is_none() || claim.evidence.is_none() => {
            Some(OrderReference { claim, link: None })
        }
        Some(_) | None => chosen,
    })
}

/// Whether the column that is named like the order's is empty in every sampled row.
fn is_never_set(payments: &Payments) -> bool {
    let column = payments.mapping.column("order_id");
    column.is_some_and(|column| row::distinct_texts(&payments.rows, column).is_empty())
}

fn choose_table(
    sample: &Sample,
    payments: &Payments,
    proposal: &ProposedDatabaseMapping,
) -> Sampled<Option<OrderReference>> {
    let mapping = &payments.mapping;
    let basis = mapping.basis_of("order_id");
    let sure = basis
        .is_some_and(|basis| basis != Guess)
        .then(|| mapping.column("order_id"));
    let declared = sure.and(super::parent(sample, payments));
    // A charge may name the cart although the payment has an order too.
    let is_settled = declared.as_ref().is_some_and(|parent| {
        basis == Some(Answered)
            || payments.pairs.is_empty()
            || (identity::is_order_table(parent.table) && has_named_state(parent.table))
    });
    if is_settled {
        return Ok(None);
    }
    let mut references = all_references(sample, payments, proposal)?;
    if basis == Some(Answered) || payments.pairs.is_empty() {
        references.retain(|reference| {
            sure.is_none_or(|column| column == Some(&reference.parent.column.name))
        });
    }
    let fits = Missing::gather(
        references
            .iter()
            .map(|reference| test(sample, payments, reference)),
    )?;
    let mut best: Option<(Fit, &ParentTable<'_>)> = None;
    for (fit, Reference { parent, .. }) in fits.into_iter().zip(&references) {
        let is_allowed =
            sure.is_none_or(|column| declared.is_none() && column == Some(&parent.column.name));
        let Some(fit) = fit.filter(|fit| is_allowed || matches!(fit, Fit::InCharges(_))) else {
            continue;
        };
        if best
            .as_ref()
            .is_none_or(|(best, _)| fit > *best && !matches!(best, Fit::InCharges(_)))
        {
            best = Some((fit, parent));
        }
    }
    Ok(best.map(|(fit, parent)| claim(&fit, parent, basis)))
}

fn claim(fit: &Fit, parent: &ParentTable<'_>, before: Option<Basis>) -> OrderReference {
    let basis = if *fit == Fit::Named {
        before.unwrap_or(Guess)
    } else {
        Proven
    };
    let mut claim = Claim::new(
        "order_id",
        ColumnRoleSource::One(parent.column.name.clone()),
        basis,
    );
    if let Fit::InCharges(field) = fit {
        let table = &parent.table.written;
        claim = claim.because(format!(
            "The orders are in {table}, because the charges name its rows in {field}."
        ));
    }
    OrderReference {
        claim,
        link: Some(parent.as_foreign_key()),
    }
}

fn test(sample: &Sample, payments: &Payments, reference: &Reference<'_>) -> Sampled<Option<Fit>> {
    let parent = &reference.parent;
    let parents = parent.parents_of(sample, &payments.rows)?;
    let with_key = payments
        .rows
        .iter()
        .filter(|row| parent.key_in(row).is_some())
        .count();
    let found = parents.iter().flatten().count();
    if found == 0 || found * 10 < with_key * 9 {
        return Ok(None);
    }
    let amounts = payments.values(sample, "amount")?;
    let same = parents
        .iter()
        .zip(&amounts)
        .filter(|(row, amount)| has_amount(parent.table, **row, amount.as_deref()));
    let has_same_amount = with_key >= MIN_PAYMENTS && same.count() * 5 >= with_key * 4;
    if let Some(field) = field_naming_parents(payments, parent, &parents)
        && (has_same_amount || is_made_for_payment(sample, payments, parent, &parents)?)
    {
        return Ok(Some(Fit::InCharges(field)));
    }
    if !may_be_orders(parent.table) {
        return Ok(None);
    }
    let status = best_scoring_column(&roles::STATUS_COLUMN_RULES, parent.table, &[]);
    let mut statuses = parents
        .iter()
        .filter_map(|row| row::column_text((*row)?, &status?.0.name));
    Ok(if has_same_amount {
        Some(Fit::SameAmount)
    } else if statuses.any(|status| is_unpaid_order_status(&status)) {
        Some(Fit::AwaitsPayment)
    } else {
        let is_guess = payments.mapping.column("order_id") == Some(&parent.column.name);
        (reference.is_named && is_guess).then_some(Fit::Named)
    })
}

/// Whether a row has the amount in any column, in the same or the other unit.
fn has_amount(table: &Table, row: Option<&Row>, amount: Option<&str>) -> bool {
    let (Some(row), Some(Ok(amount))) = (row, amount.map(str::parse::<f64>)) else {
        return false;
    };
    let columns = table.columns.iter().filter(|column| column.is_number());
    let mut totals = columns.filter_map(|column| Some((column, row.get(&column.name)?.as_f64()?)));
    totals.any(|(column, total)| {
        [1.0, 100.0, 0.01]
            .iter()
            .any(|factor| (total - amount * factor).abs() < 0.001)
            && is_amount_column(table, column)
    })
}

/// Returns the field in which each charge names its payment's parent, unless that is the buyer or a product.
fn field_naming_parents(
    payments: &Payments,
    parent: &ParentTable<'_>,
    parents: &[Option<&Row>],
) -> Option<String> {
    let is_buyer = payments.mapping.column("customer_id") == Some(&parent.column.name)
        || matches!(
            name_meanings(&parent.table.name).last(),
            Some(Some(S::Customer | S::Tenant | S::Account))
        );
    if is_buyer {
        return None;
    }
    let columns = parent.table.columns.iter();
    let mut names = columns.filter(|column| {
        *column == parent.target || identity::may_be_row_identifier(parent.table, column)
    });
    names.find_map(|column| {
        let values: Vec<Option<String>> = parents
            .iter()
            .map(|row| row::column_text((*row)?, &column.name))
            .collect();
        let field = field_holding(payments, &values, |name| {
            links::may_name(LinkedIdKind::Order, name, payments, &values)
        })?;
        (field.values * 2 > field.matches).then_some(field.name)
    })
}

/// Charges name buyers and products too. An order is made shortly before its payment and has a state, or has a column
/// that changes with the payment.
fn is_made_for_payment(
    sample: &Sample,
    payments: &Payments,
    parent: &ParentTable<'_>,
    parents: &[Option<&Row>],
) -> Sampled<bool> {
    let made = best_scoring_column(&roles::CREATED_AT_COLUMN_RULES, parent.table, &[]);
    let new = payments.pairs.iter().filter(|pair| {
        let charged = pair.charge.created_at;
        let row = parents.get(pair.row).copied().flatten();
        let time = made
            .zip(row)
            .and_then(|((column, _), row)| row.get(&column.name));
        let time = time
            .zip(charged)
            .and_then(|(time, charged)| StoredTime::parse_from_json_value(time, charged));
        time.zip(charged)
            .is_some_and(|(time, charged)| charged - time.at < TimeDelta::days(1))
    });
    let is_new = new.count() * 2 > payments.pairs.iter().count();
    if (is_new && has_named_state(parent.table))
        || states::order_is_paid_condition(parent.table).is_some()
    {
        return Ok(true);
    }
    let rows = parents.iter().zip(payments.are_in(sample, &["succeeded"])?);
    let orders: Vec<SampledOrder<'_>> = rows
        .filter_map(|(row, is_paid)| {
            Some(SampledOrder {
                row: (*row)?,
                payments: 1,
                paid: is_paid.then_some(0.0),
            })
        })
        .collect();
    Ok(states::following_column(parent.table, &orders).is_some())
}

fn has_named_state(table: &Table) -> bool {
    best_scoring_column(&roles::STATUS_COLUMN_RULES, table, &[]).is_some()
        || states::order_is_paid_condition(table).is_some()
}

/// Returns a column without a table that the charges repeat as their order. A value is taken for an order if the
/// charge's field is called so, or if several attempts share it and hardly two paid charges do.
fn column_named_by_charges(payments: &Payments) -> Option<Claim> {
    let mut places = payments.places.iter().filter(|place| {
        let role = payments.mapping.field_mapped_to_column(&place.column.name);
        place.is_column()
            && role.is_none_or(|role| role == "order_id")
            && identity::may_be_row_identifier(&payments.table, &place.column)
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
        let is_paid_once = paid.iter().collect::<BTreeSet<_>>().len() * 10 >= paid.len() * 9;
        let has_retries = place.distinct_texts().len() < place.values.len();
        (means_any(&field.name, &[S::Order, S::Basket]) || (is_paid_once && has_retries)).then(
            || {
                let evidence = format!(
                    "The order is {}, because the charges have it in {}.",
                    place.name(),
                    field.name
                );
                Claim::proven("order_id", place.source()).because(evidence)
            },
        )
    })
}

/// Whether a name is like `order_id`, `orderNumber` or `order`.
pub(crate) fn is_order_number_name(name: &str) -> bool {
    let name = name_meanings(name);
    name.contains(&Some(S::Order))
        && name.iter().all(|sense| {
            matches!(
                sense,
                Some(S::Order | S::Id | S::Code | S::Reference | S::Tenant)
            )
        })
}

/// Returns the SQL of a key that is named like an order's number, and that nearly all of `rows` rows have.
pub(crate) fn order_number_in_documents(
    places: &[Place],
    rows: usize,
    is_named: impl Fn(&str) -> bool,
) -> Option<String> {
    let mut keys = places
        .iter()
        .filter(|place| !place.is_column() && place.is_always_readable);
    let place = keys.find(|place| {
        place.values.len() * 10 >= rows * 9
            && is_named(place.name())
            && place.distinct_texts().len() * 2 > place.values.len()
    })?;
    Some(place.sql())
}

fn is_amount_column(table: &Table, column: &CatalogueColumn) -> bool {
    column.is_number()
        && !table.is_foreign_key_column(column)
        && table.primary_key_column() != Some(column)
        && !means_any(&column.name, &[S::Id])
}

pub(crate) fn amount_columns(table: &Table) -> impl Iterator<Item = &CatalogueColumn> {
    table
        .columns
        .iter()
        .filter(|column| is_amount_column(table, column))
}

/// A product or a plan costs the same too, and a ledger's or a refund's row follows the payment.
fn may_be_orders(table: &Table) -> bool {
    let others = [
        S::Plan,
        S::Price,
        S::Customer,
        S::Tenant,
        S::Refund,
        S::Item,
        S::Log,
        S::Account,
    ];
    let last = name_meanings(&table.name).pop().flatten();
    !last.is_some_and(|sense| others.contains(&sense))
}

/// Returns the likely references, and then the foreign keys whose names speak against an order.
pub(crate) fn in_catalogue<'t>(
    tables: &'t [Table],
    table: &'t Table,
    mapping: &ProposedTableMapping,
    rows: &[Row],
) -> Vec<Reference<'t>> {
    let mut all = candidates(tables, table, mapping, rows);
    all.truncate(MAX_CANDIDATES);
    for parent in field::parent_tables(table, tables) {
        if all.iter().all(|known| known.parent.column != parent.column) {
            all.push(Reference {
                parent,
                is_named: false,
            });
        }
    }
    all
}

/// Adds the tables whose keys are the values of a column that the charges repeat.
fn all_references<'t>(
    sample: &'t Sample,
    payments: &'t Payments,
    proposal: &ProposedDatabaseMapping,
) -> Sampled<Vec<Reference<'t>>> {
    let table = &payments.table;
    let mut all = in_catalogue(&sample.tables, table, &payments.mapping, &payments.rows);
    for column in &table.columns {
        let values: Vec<Option<String>> = row::texts(&payments.rows, &column.name).collect();
        if is_free(table, &payments.mapping, column)
            && !table.is_foreign_key_column(column)
            && field_holding(payments, &values, |_| true).is_some()
        {
            all.extend(references_by_values(sample, payments, column)?);
        }
    }
    let mapped = [
        proposal.idempotency_table_if_separate(),
        proposal.outbox.as_ref(),
    ];
    all.retain(|reference| {
        mapped
            .iter()
            .flatten()
            .all(|mapping| mapping.from != reference.parent.table.written)
    });
    Ok(all)
}

fn references_by_values<'t>(
    sample: &'t Sample,
    payments: &'t Payments,
    column: &'t CatalogueColumn,
) -> Sampled<Vec<Reference<'t>>> {
    let values = row::distinct_texts(&payments.rows, &column.name);
    let others = sample.tables.iter().filter(|other| {
        other.written != payments.table.written && !other.refers_to(&payments.table)
    });
    let mut found = Vec::new();
    for (other, rows) in others
        .clone()
        .zip(Missing::gather(others.map(|other| sample.glance(other)))?)
    {
        let unique = other
            .indexes
            .iter()
            .filter(|index| index.unique && index.columns.len() == 1);
        for target in unique.filter_map(|index| other.column(index.columns.first()?.as_deref()?)) {
            let keys = row::distinct_texts(rows, &target.name);
            if target.kind() == column.kind() && keys.intersection(&values).count() >= MIN_PAYMENTS
            {
                let parent = ParentTable {
                    column,
                    table: other,
                    target,
                    scope: Vec::new(),
                    prefix: None,
                };
                found.push(Reference {
                    parent,
                    is_named: false,
                });
            }
        }
    }
    found.truncate(MAX_CANDIDATES);
    Ok(found)
}

fn is_free(table: &Table, mapping: &ProposedTableMapping, column: &CatalogueColumn) -> bool {
    let role = mapping.field_mapped_to_column(&column.name);
    !table.holds_provider_ids(column) && matches!(role, None | Some("order_id" | "provider_ref"))
}

/// Returns the references that constraints, names or the shape of a table suggest, the likeliest first.
pub(crate) fn candidates<'t>(
    tables: &'t [Table],
    table: &'t Table,
    mapping: &ProposedTableMapping,
    rows: &[Row],
) -> Vec<Reference<'t>> {
    let declared = field::parent_tables(table, tables).into_iter();
    let mut all: Vec<Reference<'t>> = declared
        .filter(|parent| may_be_orders(parent.table) && is_free(table, mapping, parent.column))
        .map(|parent| Reference {
            parent,
            is_named: true,
        })
        .collect();
    let columns = table.columns.iter();
    let columns: Vec<_> = columns
        .filter(|column| is_free(table, mapping, column) && !table.is_foreign_key_column(column))
        .map(|column| (column, common_prefix(column, rows)))
        .collect();
    for other in tables
        .iter()
        .filter(|other| other.written != table.written && may_be_orders(other))
    {
        let last = split_name_into_words(&other.name).pop().unwrap_or_default();
        let looks_like_orders = best_scoring_column(&roles::STATUS_COLUMN_RULES, other, &[])
            .is_some()
            && amount_columns(other).next().is_some()
            && !other.refers_to(table);
        for (column, prefix) in &columns {
            let words = split_name_into_words(&format!(
                "{} {}",
                column.name,
                prefix.as_deref().unwrap_or_default()
            ));
            let is_named = words.iter().any(|word| is_same_word_or_plural(word, &last));
            let is_id = || {
                prefix.is_some()
                    || means_any(&column.name, &[S::Id, S::Reference, S::Code, S::Order])
            };
            if is_named || (looks_like_orders && is_id()) {
                let parents = references(table, column, prefix.as_deref(), other);
                all.extend(parents.map(|parent| Reference { parent, is_named }));
            }
        }
    }
    all.sort_by_key(|Reference { parent, is_named }| {
        let is_guess = mapping.column("order_id") == Some(&parent.column.name);
        (
            !is_named,
            !is_guess,
            !identity::is_order_table(parent.table),
            parent.table.name.len(),
        )
    });
    all
}

/// The ways in which a column may refer to a table: to its key or its code, as it is or after a prefix.
pub(crate) fn references<'t>(
    table: &'t Table,
    column: &'t CatalogueColumn,
    prefix: Option<&str>,
    other: &'t Table,
) -> impl Iterator<Item = ParentTable<'t>> {
    let targets = other.primary_key_column().into_iter();
    let targets = targets.chain(identity::find_order_code_column(other));
    targets.flat_map(move |target| {
        let whole = (target.kind() == column.kind()).then_some(None);
        let inside = prefix
            .or((column.kind() == ColumnTypeKind::Text && whole.is_none()).then_some(""))
            .map(|prefix| Some(prefix.to_owned()));
        let scope: Vec<_> = other
            .key_scope()
            .filter_map(|theirs| Some((table.column(&theirs.name)?, theirs)))
            .collect();
        whole
            .into_iter()
            .chain(inside)
            .map(move |prefix| ParentTable {
                column,
                table: other,
                target,
                scope: scope.clone(),
                prefix,
            })
    })
}

/// Returns the letters and the separator with which most values of a text column begin, such as `sale,`.
pub(crate) fn common_prefix(column: &CatalogueColumn, rows: &[Row]) -> Option<String> {
    let prefix = |text: &str| {
        let is_letter = |c: char| c.is_ascii_alphabetic() || SEPARATORS.contains(c);
        let head = text.get(..text.find(|c| !is_letter(c)).unwrap_or(text.len()))?;
        Some(
            head.get(..=head.rfind(|c| SEPARATORS.contains(c))?)?
                .to_owned(),
        )
    };
    let texts = rows
        .iter()
        .filter_map(|row| row::column_text(row, &column.name));
    let all: Vec<Option<String>> = texts.map(|text| prefix(&text)).collect();
    let count = |prefix: &String| {
        all.iter()
            .flatten()
            .filter(|other| *other == prefix)
            .count()
    };
    let usual = all
        .iter()
        .flatten()
        .take(20)
        .max_by_key(|prefix| count(prefix))?;
    (column.kind() == ColumnTypeKind::Text && count(usual) * 2 > all.len()).then(|| usual.clone())
}
