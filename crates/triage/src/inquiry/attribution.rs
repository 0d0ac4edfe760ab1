//! Lets the balance settle whose each looked-up charge is, by the same ids as in a plan or a finding.

use std::collections::BTreeMap;

use super::IdempotencyKeyEvidence;
use crate::case::{Charge, Original, SettledOwner, SupportCase};
use payments::balance::{
    Coverage, Decisions, Owner, PaymentRowState, PaymentsPerOrder, Purchase, ReadCharges, ReadRow,
    StoredRow, Terms,
};
use payments::evidence::ObservedCharge;
use payments::ids::{OrderId, PaymentId, RecordId, Scope};

/// What becomes of a charge that a lookup has returned.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Attribution {
    Settled(SettledOwner),
    /// The charge names several purchases or another order, or only a report ties it. The verdict explains that.
    Unsettled,
    /// The charge belongs to a payment outside the case.
    Foreign,
    Unattributed,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum PurchaseId {
    Order(Scope, OrderId),
    Operation(RecordId),
}

/// Gives each looked-up charge its owner. Unattributed charges move to `case.unattributed`, and those of other
/// customers are dropped.
pub(super) fn settle_owners(case: &mut SupportCase, keys: &[IdempotencyKeyEvidence<'_>]) {
    let purchases = read_purchases(case, keys);
    let Some(charges) = case.charges.take() else {
        return;
    };
    let mut tied = Vec::new();
    let mut unattributed = Vec::new();
    for mut charge in charges {
        match attribute(case, &purchases, &charge) {
            Attribution::Settled(owner) => {
                charge.owner = Original::new(owner);
                tied.push(charge);
            }
            Attribution::Unsettled => tied.push(charge),
            Attribution::Unattributed => unattributed.push(charge),
            Attribution::Foreign => {}
        }
    }
    let own: Vec<&ObservedCharge> = tied.iter().filter_map(|row| row.original.get()).collect();
    for charge in &mut unattributed {
        let differs =
            |seen: &ObservedCharge| own.iter().all(|own| !own.may_have_same_payer_as(seen));
        charge.warning = None;
        charge.other_payer = !own.is_empty() && charge.original.get().is_some_and(differs);
    }
    case.charges = Some(tied);
    case.unattributed.extend(unattributed);
    case.unattributed
        .sort_by_key(|charge| (charge.created_at, charge.provider_ref.clone()));
}

/// Returns the case's purchases, with their rows and without charges.
fn read_purchases(case: &SupportCase, keys: &[IdempotencyKeyEvidence<'_>]) -> Vec<Purchase> {
    let details = || keys.iter().filter_map(|key| key.detail);
    let mut rows: Vec<ReadRow> = details().map(ReadRow::of_operation).collect();
    for payment in case.payments.iter().flatten() {
        rows.push(ReadRow::unread(StoredRow {
            operation: payment.record_id(),
            ..payment.to_stored()
        }));
    }
    for record in case.records.iter().flatten() {
        let Some(operation) = record.record_id() else {
            continue;
        };
        let mut known = rows.iter().map(|row| &row.stored);
        let payment = known.find(|row| row.operation.as_ref() == Some(&operation));
        rows.push(ReadRow::unread(StoredRow {
            provider_ref: record.provider_ref.clone(),
            ..payment
                .cloned()
                .unwrap_or_else(|| StoredRow::of_record(operation, PaymentRowState::Unrecognised))
        }));
    }
    let mut groups: BTreeMap<PurchaseId, Vec<ReadRow>> = BTreeMap::new();
    for row in rows {
        let Some(operation) = row.stored.operation.clone() else {
            continue;
        };
        let id = match row.stored.order.clone() {
            Some(order) => PurchaseId::Order(operation.scope, order),
            None => PurchaseId::Operation(operation),
        };
        groups.entry(id).or_default().push(row);
    }
    let key_owners: Vec<_> = details()
        .flat_map(|detail| detail.terms.key_owners.clone())
        .collect();
    let purchase = |rows: Vec<ReadRow>| {
        let read = ReadCharges {
            order: rows.first().and_then(|row| row.stored.order.clone()),
            charges: Vec::new(),
            key_owners: key_owners.clone(),
            coverage: Coverage {
                basis: None,
                doubts: Vec::new(),
            },
        };
        let terms = Terms::mapped(PaymentsPerOrder::Once);
        Purchase::new(rows, read, &Decisions::default(), terms)
    };
    groups.into_values().map(purchase).collect()
}

fn attribute(case: &SupportCase, purchases: &[Purchase], charge: &Charge) -> Attribution {
    // A charge that no lookup returned was supplied with the case, so it belongs to the case.
    let Some(seen) = charge.original.get() else {
        return Attribution::Unsettled;
    };
    let seen = with_order_id_for_code(case, seen.clone());
    let (mut of_rows, mut of_orders) = (Vec::new(), Vec::new());
    let mut is_foreign = false;
    for purchase in purchases {
        match purchase.owner_of(&seen) {
            Owner::Row { index, .. } => {
                of_rows.extend(purchase.rows.get(index).and_then(SettledOwner::row));
            }
            Owner::Order => {
                of_orders.extend(purchase.rows.first().and_then(SettledOwner::order_of));
            }
            Owner::Contested { .. } => return Attribution::Unsettled,
            Owner::Another { .. } => is_foreign = true,
            Owner::Unattributed => {}
        }
    }
    let names_an_order = (seen.order.as_ref()).is_some_and(|id| !id.as_str().trim().is_empty());
    match (of_rows.as_slice(), of_orders.as_slice()) {
        ([owner], _) | ([], [owner]) => Attribution::Settled(owner.clone()),
        ([_, ..], _) | ([], [_, ..]) => Attribution::Unsettled,
        ([], []) if is_in_report(case, &seen) => Attribution::Unsettled,
        ([], []) if names_an_order && (is_foreign || purchases.is_empty()) => {
            Attribution::Unsettled
        }
        ([], []) if is_foreign || !seen.details.stored_by.is_empty() => Attribution::Foreign,
        ([], []) => Attribution::Unattributed,
    }
}

/// Replaces the order number that customers quote with the order's id, where no link has done that.
fn with_order_id_for_code(case: &SupportCase, mut charge: ObservedCharge) -> ObservedCharge {
    let reference = charge.reference.as_ref().map(PaymentId::as_str);
    let Some(named) = charge.order.as_ref().map(OrderId::as_str).or(reference) else {
        return charge;
    };
    let mut payments = case.payments.iter().flatten();
    let coded = payments.find(|row| row.order_code.as_ref().map(OrderId::as_str) == Some(named));
    if let Some(row) = coded {
        if reference == Some(named) {
            charge.reference = None;
        }
        charge.order.clone_from(&row.order);
    }
    charge
}

fn is_in_report(case: &SupportCase, charge: &ObservedCharge) -> bool {
    let lines = case.settlements.iter().flatten();
    let mut ids = lines.flat_map(|line| line.provider_ref.iter().chain(&line.aliases));
    ids.any(|id| charge.is_known_by_id(id))
}
