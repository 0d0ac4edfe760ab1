//! Groups our database's payments, requests and idempotency records into purchases.

use std::collections::BTreeMap;

use super::Purchase;
use crate::case::{Payment, ProviderNotQueryableReason, SupportCase};
use crate::verdict::forming::charge_state::Contradiction;
use crate::verdict::forming::grouping::{CaseRowIndex, PurchaseGroupingKey};
use crate::verdict::forming::names::ChargeAliases;

/// Returns the purchases of a case without their charges.
pub(crate) fn group_rows_alone(case: &SupportCase) -> BTreeMap<PurchaseGroupingKey, Purchase<'_>> {
    let payments = latest_payment_versions(case, &mut Vec::new());
    let index = CaseRowIndex::new(case, &ChargeAliases::new(case), &payments);
    group_rows(case, &index, &payments)
}

pub(super) fn group_rows<'a>(
    case: &'a SupportCase,
    index: &CaseRowIndex<'a>,
    payments: &[&'a Payment],
) -> BTreeMap<PurchaseGroupingKey, Purchase<'a>> {
    let mut purchases: BTreeMap<PurchaseGroupingKey, Purchase<'a>> = BTreeMap::new();

    for payment in payments {
        let purchase = purchases
            .entry(index.purchase_of_payment(payment))
            .or_default();
        purchase.set_idempotency_scope(payment.scope.as_ref());
        purchase.keys.extend(payment.record_id());
        purchase.order_code = purchase.order_code.max(payment.order_code.as_ref());
        if payment.coverage == Some(ProviderNotQueryableReason::OtherMethod) {
            purchase.other_methods.push(payment);
        } else {
            purchase.payments.push(payment);
        }
    }
    for request in case.requests.as_deref().unwrap_or_default() {
        let id = request.record_id();
        let place = match (&id, &request.order) {
            (_, Some(order)) => index.purchase_of_order(order.as_str(), request.scope.as_ref()),
            (Some(id), None) => index.purchase_of_idempotency_key(id),
            (None, None) => continue,
        };
        let purchase = purchases.entry(place).or_default();
        purchase.set_idempotency_scope(request.scope.as_ref());
        purchase.keys.extend(id);
        purchase.requests.push(request);
    }
    let mut orders = purchases
        .keys()
        .filter(|place| matches!(place, PurchaseGroupingKey::Order(..)));
    let only_order = match (orders.next(), orders.next()) {
        (Some(PurchaseGroupingKey::Order(scope, order)), None) => {
            Some((scope.clone(), order.clone()))
        }
        _ => None,
    };
    for record in case.records.as_deref().unwrap_or_default() {
        let Some(id) = record.record_id() else {
            continue;
        };
        let place = match (index.purchase_of_idempotency_key(&id), &only_order) {
            // If the case has only one order, records of the same scope belong to it.
            (PurchaseGroupingKey::Key(mine, _), Some((of, order)))
                if of.as_ref().is_none_or(|of| *of == mine) =>
            {
                PurchaseGroupingKey::Order(of.clone(), order.clone())
            }
            (place, _) => place,
        };
        let purchase = purchases.entry(place).or_default();
        purchase.set_idempotency_scope(record.scope.as_ref());
        purchase.keys.insert(id);
        purchase.records.push(record);
        let order = record.order.as_ref();
        let code = order.and_then(|order| case.operations.order_codes.get(order));
        purchase.order_code = purchase.order_code.or(code);
    }
    for purchase in purchases.values_mut() {
        purchase
            .payments
            .sort_by_key(|row| (row.created_at(), row.id().cloned(), row.key.clone()));
        purchase
            .records
            .sort_by_key(|row| (row.key.clone(), row.created_at, row.attempt));
        purchase
            .requests
            .sort_by_key(|row| (row.at, row.key.clone(), row.status));
        purchase.requests.dedup();
    }
    purchases
}

/// Returns the latest version of each payment. Two different versions with the same time are a
/// contradiction.
pub(super) fn latest_payment_versions<'a>(
    case: &'a SupportCase,
    contradictions: &mut Vec<Contradiction>,
) -> Vec<&'a Payment> {
    let mut by_id: BTreeMap<&str, &Payment> = BTreeMap::new();
    let mut kept = Vec::new();
    let mut rows: Vec<&Payment> = case.payments.iter().flatten().collect();
    rows.sort_by_cached_key(|row| {
        let status = row.status.as_ref().map(ToString::to_string);
        (
            row.changed_at(),
            status,
            row.provider_ref().cloned(),
            row.amount(),
            row.order_name().map(str::to_owned),
            row.key.clone(),
        )
    });
    for row in rows {
        let Some(id) = row.id() else {
            kept.push(row);
            continue;
        };
        if let Some(before) = by_id.insert(id.as_str(), row) {
            let times = before.changed_at().zip(row.changed_at());
            if before != row && times.is_none_or(|(before, then)| before >= then) {
                contradictions.push(Contradiction::about(
                    id.as_str(),
                    format!("payment {id} appears twice with different values"),
                ));
            }
        }
    }
    kept.extend(by_id.into_values());
    kept
}
