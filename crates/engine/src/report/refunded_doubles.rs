//! Finds the purchases that may have been charged twice and refunded before any comparison saw them. They raise no
//! alarm, but their customers were affected. The balance of each then says whether it was so.

use std::collections::BTreeSet;

use monitor::store_error::StoreError;
use payments::evidence::{ChargeStatusClass, ObservedCharge};
use payments::ids::RecordId;
use payments::query::TimeWindow;
use payments::record::PaymentRowState;
use reconcile::{BookedRefundSelection, DatabaseRowMatches, RowMatchStrength, RuleCheck};

use crate::act::session::OperatorSession;

/// The most booked refunds that are searched for a double charge.
const MAX_BOOKED_REFUNDS: usize = 5_000;

/// Returns a payment of each such purchase. Its refunded charge has no paid row, a row that is still paid, or a row
/// whose refund was booked.
pub(super) async fn candidates(
    session: &OperatorSession,
    period: TimeWindow,
) -> Result<BTreeSet<RecordId>, StoreError> {
    let store = &session.store;
    let mut ids = BTreeSet::new();
    for account in &session.providers {
        let charges = account.refunded_charges_without_paid_row(period);
        let found = account
            .databases()
            .rows_matching_charges(account.provider(), &charges)
            .await;
        if let Some(Some(rows)) = found.get(account.index_of_database(store)) {
            ids.extend(paid_by_another_charge(rows));
        }
    }
    let paid_twice = RuleCheck {
        rule: "I1".to_owned(),
        period,
    };
    let rules = store.runnable_rules();
    for (_, answer) in store.check_rules(&rules, vec![paid_twice]).await {
        for violation in answer.rows? {
            if let (Some(scope), Some(key)) = (violation.scope, violation.key) {
                ids.insert(RecordId { scope, key });
            }
        }
    }
    let selection = BookedRefundSelection {
        database: 0,
        window: period,
        after: None,
        most: MAX_BOOKED_REFUNDS,
    };
    let booked: Vec<ObservedCharge> = store
        .booked_refunds(&selection)
        .await?
        .into_iter()
        .filter_map(|refund| refund.row.provider_ref)
        .map(|id| ObservedCharge::with_id_only(id, ChargeStatusClass::Reversed))
        .collect();
    if !booked.is_empty() {
        let (rows, _) = store.match_charges_to_rows(&booked).await?;
        ids.extend(paid_by_another_charge(&rows));
    }
    Ok(ids)
}

fn paid_by_another_charge(matches: &DatabaseRowMatches) -> impl Iterator<Item = RecordId> {
    matches
        .rows
        .iter()
        .filter(|hit| hit.row.state == PaymentRowState::Paid && hit.tie != RowMatchStrength::Stored)
        .map(|hit| hit.row.id.clone())
}
