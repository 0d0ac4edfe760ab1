//! Learns the links: the fields of a charge that repeat an id of its row or of the row's order.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use vocabulary::{Topic, mentions};

use payments::links::{
    ChargeFieldLinks, ChargeLinkColumn, ChargeMetadataFields, FurtherLinks, LinkedIdKind,
    find_charge_field_matching_column,
};
use strum::VariantArray as _;

use super::DiscoveredDatabase;
use super::basis::{Basis, Claim};
use super::orders::{self, DiscoveredOrderTable};
use super::payments::Payments;
use crate::ask::Answers;
use crate::sample::catalogue::{CatalogueColumn, Table};
use crate::sample::row::{self, Row};
use crate::sample::{Sample, Sampled};

/// A value for each sampled payment.
type Values = Vec<Option<String>>;

pub(crate) struct Links {
    pub fields: ChargeFieldLinks,
    pub further: FurtherLinks,
    pub claims: Vec<Claim>,
    /// The orders, with the code by which the charges name them.
    pub order: Option<DiscoveredOrderTable>,
}

/// A value of a payment or its order that the provider may know.
struct Candidate<'t> {
    column: Linked<'t>,
    values: Values,
}

enum Linked<'t> {
    Mapped(ChargeLinkColumn),
    /// A column of the payment that would become its `reference`.
    OfPayment(&'t CatalogueColumn),
    /// A column of the order that would become its code.
    OfOrder(&'t CatalogueColumn),
}

impl Linked<'_> {
    fn kind(&self) -> LinkedIdKind {
        match self {
            Self::Mapped(column) => column.linked_id_kind(),
            Self::OfPayment(_) => LinkedIdKind::Payment,
            Self::OfOrder(_) => LinkedIdKind::Order,
        }
    }
}

pub(crate) fn find(
    sample: &Sample,
    payments: &Payments,
    found: &DiscoveredDatabase,
    answers: &Answers,
) -> Sampled<Links> {
    let mut links = Links {
        fields: ChargeFieldLinks::default(),
        further: FurtherLinks::new(),
        claims: Vec::new(),
        order: found.related.order.clone(),
    };
    if payments.pairs.is_empty() {
        return Ok(links);
    }
    let mut candidates = order_candidates(sample, payments, found)?;
    candidates.extend(payment_candidates(sample, payments)?);
    // A link must not give a role to another column than the file does.
    candidates.retain(|candidate| match candidate.column {
        Linked::Mapped(ChargeLinkColumn::OrderCode) => !answers.declines("orders.code"),
        Linked::Mapped(_) => true,
        Linked::OfPayment(column) => payments
            .mapping
            .column("reference")
            .is_none_or(|own| own == column.name),
        Linked::OfOrder(_) => !answers.has_file(),
    });
    for kind in LinkedIdKind::VARIANTS {
        let of_kind = candidates
            .iter()
            .filter(|candidate| candidate.column.kind() == *kind);
        let mut matches: Vec<(&Candidate<'_>, Field)> = Vec::new();
        for candidate in of_kind {
            let fields = fields_holding(payments, &candidate.values, |name| {
                may_name(*kind, name, payments, &candidate.values)
                    && (*kind != LinkedIdKind::Payment
                        || names_payment(name)
                        || !names_order_too(payments, &candidates, candidate))
            });
            matches.extend(fields.into_iter().map(|field| (candidate, field)));
        }
        // Only the link is searched, so it is the field that the most charges have.
        matches.sort_by_key(|(_, field)| Reverse(field.carried));
        links.add_matches(&matches);
    }
    for (_, field) in links.fields.iter() {
        links.further.remove(field);
    }
    let order = payments.mapping.field_mapping_for_role("order_id");
    if let (Some(order), Some(_)) = (order, links.fields.link_for_id_kind(LinkedIdKind::Order)) {
        links
            .claims
            .push(Claim::proven("order_id", order.source.clone()));
    }
    Ok(links)
}

impl Links {
    /// Makes the first of the fields that hold one kind of id its link, and the others further links.
    fn add_matches(&mut self, matches: &[(&Candidate<'_>, Field)]) {
        let Some(((best, field), others)) = matches.split_first() else {
            return;
        };
        let Some(linked) = self.map_column(&best.column) else {
            return;
        };
        self.fields.set(linked, field.name.clone());
        for (candidate, field) in others {
            let column = match candidate.column {
                _ if std::ptr::eq(*candidate, *best) => linked,
                // The link may have given its role to another column.
                Linked::Mapped(column) if column != linked => column,
                Linked::Mapped(_) | Linked::OfPayment(_) | Linked::OfOrder(_) => continue,
            };
            // Only a list finds a charge without its link, so a field that no list shows is of no use.
            if column != ChargeLinkColumn::Key && field.carried > 0 {
                self.further.entry(field.name.clone()).or_insert(column);
            }
        }
    }

    /// Gives a linked column its role in the mapping. A code that only a name suggested gives way.
    fn map_column(&mut self, column: &Linked<'_>) -> Option<ChargeLinkColumn> {
        match column {
            Linked::Mapped(column) => Some(*column),
            Linked::OfPayment(column) => {
                self.claims
                    .push(Claim::proven("reference", column.source()));
                Some(ChargeLinkColumn::Reference)
            }
            Linked::OfOrder(column) => {
                let orders = &mut self.order.as_mut()?.mapping;
                if orders.basis_of("code") == Some(Basis::Answered) {
                    return None;
                }
                orders.accept(Claim::proven("code", column.source()));
                Some(ChargeLinkColumn::OrderCode)
            }
        }
    }
}

fn order_candidates<'t>(
    sample: &Sample,
    payments: &Payments,
    found: &'t DiscoveredDatabase,
) -> Sampled<Vec<Candidate<'t>>> {
    let mapped = |column, values| Candidate {
        column: Linked::Mapped(column),
        values,
    };
    let Some(order) = &found.related.order else {
        return Ok(vec![mapped(
            ChargeLinkColumn::Order,
            payments.values(sample, "order_id")?,
        )]);
    };
    let rows: Vec<Option<&Row>> = match orders::parent(sample, payments) {
        Some(parent) if order.hop.is_some() => parent.parents_of(sample, &payments.rows)?,
        Some(_) | None => payments.rows.iter().map(Some).collect(),
    };
    let of = |column: &CatalogueColumn| -> Values {
        rows.iter()
            .map(|row| row::column_text((*row)?, &column.name))
            .collect()
    };
    // A code is rarely equal by chance, while a row number may also be that of another shop on the account.
    let code = order
        .code()
        .map(|code| mapped(ChargeLinkColumn::OrderCode, of(code)));
    let mut candidates: Vec<Candidate<'t>> = Vec::from_iter(code);
    // A number that several tenants use would tie a charge to another tenant's order.
    let ids = match order.derived_ids() {
        Some((sql, _)) => sample.evaluate(&payments.table, &payments.rows, &sql)?,
        None => of(&order.key),
    };
    for column in &order.table.columns {
        let is_free = order.hop.is_some() && *column != order.key && Some(column) != order.code();
        if is_free && may_identify_row(&order.table, column) && identifies(&of(column), &ids) {
            candidates.push(Candidate {
                column: Linked::OfOrder(column),
                values: of(column),
            });
        }
    }
    let after_code = usize::from(order.code().is_some());
    candidates.insert(after_code, mapped(ChargeLinkColumn::Order, ids));
    Ok(candidates)
}

fn payment_candidates<'t>(sample: &Sample, payments: &'t Payments) -> Sampled<Vec<Candidate<'t>>> {
    let ids = payments.values(sample, "id")?;
    let keys = payments.values(sample, "provider_key")?;
    let mut candidates = vec![
        Candidate {
            column: Linked::Mapped(ChargeLinkColumn::Payment),
            values: ids,
        },
        Candidate {
            column: Linked::Mapped(ChargeLinkColumn::Key),
            values: keys,
        },
    ];
    let charges =
        (0..payments.rows.len()).map(|row| Some(payments.pairs.of_row(row)?.id().to_owned()));
    let charges: Values = charges.collect();
    for column in &payments.table.columns {
        // Some providers find a charge by our reference, which is then stored as their id too.
        let role = payments.mapping.field_mapped_to_column(&column.name);
        let values: Values = row::texts(&payments.rows, &column.name).collect();
        if matches!(role, None | Some("provider_ref" | "reference"))
            && may_identify_row(&payments.table, column)
            && identifies(&values, &charges)
        {
            candidates.push(Candidate {
                column: Linked::OfPayment(column),
                values,
            });
        }
    }
    Ok(candidates)
}

/// Whether nearly every value belongs to one owner only. The exceptions may be double charges.
fn identifies(values: &Values, owners: &Values) -> bool {
    let pairs = values.iter().zip(owners);
    let pairs: BTreeSet<(&String, &String)> = pairs
        .filter_map(|(value, owner)| value.as_ref().zip(owner.as_ref()))
        .collect();
    let distinct: BTreeSet<&String> = pairs.iter().map(|(value, _)| *value).collect();
    distinct.len() * 20 >= pairs.len() * 19 && !distinct.iter().any(|value| value.contains('@'))
}

/// Where each order has one payment, their row numbers are often equal, and only the field's name tells which is meant.
fn names_order_too(
    payments: &Payments,
    candidates: &[Candidate<'_>],
    candidate: &Candidate<'_>,
) -> bool {
    let mut orders = candidates
        .iter()
        .filter(|other| other.column.kind() == LinkedIdKind::Order);
    orders.any(|order| {
        let mut rows = payments.pairs.witnesses().map(|pair| pair.row);
        rows.any(|row| order.values.get(row) == candidate.values.get(row))
    })
}

fn names_payment(field: &str) -> bool {
    mentions(field, &[Topic::Payment]) && !mentions(field, &[Topic::Order])
}

/// Returns `order_id` for `metadata.order_id`.
pub(crate) fn last_key(field: &str) -> &str {
    field.rsplit('.').next().unwrap_or(field)
}

/// Whether nothing speaks against a column's identifying its own row. In a young shop, a customer or an amount differs
/// in every row too.
pub(crate) fn may_identify_row(table: &Table, column: &CatalogueColumn) -> bool {
    column.may_be_id()
        && !mentions(
            &column.name,
            &[Topic::Owner, Topic::Personal, Topic::Card, Topic::Amount],
        )
        && !table.is_foreign_key_column(column)
        && !table.holds_provider_ids(column)
}

/// Whether the name of a field allows that it holds these values as an id of this kind.
pub(crate) fn may_name(
    kind: LinkedIdKind,
    field: &str,
    payments: &Payments,
    values: &[Option<String>],
) -> bool {
    // `client_reference_id` is a field of its own, but `user_id` may equal a row number in a young shop.
    let names_something_else = mentions(field, &[Topic::Owner])
        && !mentions(field, &[Topic::Provider, Topic::Order, Topic::Payment]);
    if names_something_else {
        return false;
    }
    let id = payments.mapping.column("id").unwrap_or_default();
    let is_payment_id = || {
        payments.pairs.witnesses().all(|pair| {
            let own = payments
                .rows
                .get(pair.row)
                .and_then(|row| row::column_text(row, id));
            values.get(pair.row) == Some(&own)
        })
    };
    !(kind == LinkedIdKind::Order && names_payment(field) && is_payment_id())
}

/// A field of the charges that repeats a value of their rows.
pub(crate) struct Field {
    pub name: String,
    /// The number of the paired charges that have their row's value, and the number of different values.
    pub matches: usize,
    pub values: usize,
    /// The number of all sampled charges that have the field, with a row or not.
    carried: usize,
}

/// Returns the best of [`fields_holding`].
pub(crate) fn field_holding(
    payments: &Payments,
    values: &[Option<String>],
    is_allowed: impl Fn(&str) -> bool,
) -> Option<Field> {
    fields_holding(payments, values, is_allowed)
        .into_iter()
        .next()
}

/// Returns the fields that have each row's value on its charge, and that no sampled charge contradicts. The best is first.
fn fields_holding(
    payments: &Payments,
    values: &[Option<String>],
    is_allowed: impl Fn(&str) -> bool,
) -> Vec<Field> {
    let pairs = &payments.pairs;
    let Some(first) = pairs.witnesses().next() else {
        return Vec::new();
    };
    let on_all = first.fields.keys().filter(|name| {
        pairs
            .witnesses()
            .all(|pair| pair.fields.contains_key(*name))
    });
    let mut fields: Vec<Field> = on_all
        .filter_map(|name| compare(payments, values, name))
        .filter(|field| is_allowed(&field.name))
        .collect();
    // Metadata can be searched, so it is preferred to a field with the same value.
    fields.sort_by_key(|field| (Reverse(field.carried), !field.name.contains('.')));
    fields
}

fn compare(payments: &Payments, values: &[Option<String>], name: &str) -> Option<Field> {
    // Several rows may store one charge, and a stuck row may not have its value yet.
    let mut agrees: BTreeMap<&str, bool> = BTreeMap::new();
    let mut samples: BTreeMap<&str, ChargeMetadataFields> = BTreeMap::new();
    for pair in payments.pairs.iter() {
        let (Some(sent), Some(Some(value))) = (pair.fields.get(name), values.get(pair.row)) else {
            continue;
        };
        *agrees.entry(pair.id()).or_default() |= sent == value;
        if sent == value {
            samples.insert(value, [(name.to_owned(), sent.clone())].into());
        }
    }
    let samples: Vec<_> = samples
        .iter()
        .map(|(value, fields)| (fields, *value))
        .collect();
    let is_constant = samples.len() == 1 && agrees.len() > 2;
    if is_constant || agrees.values().any(|agrees| !agrees) {
        return None;
    }
    Some(Field {
        name: find_charge_field_matching_column(&samples)?,
        matches: agrees.len(),
        values: samples.len(),
        carried: payments
            .pairs
            .carried
            .get(name)
            .copied()
            .unwrap_or_default(),
    })
}
