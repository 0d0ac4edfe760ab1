//! Finds the paid rows that name this provider, store no id, and have no charge there.
//!
//! Such a row that no listed charge names gets a stand-in among the tracked charges, and is looked up, because its charge
//! may be of another time. Until a charge is found, the stand-in is judged like an id that the provider does not know.

use std::collections::BTreeSet;

use crate::ListedCharge;
use crate::asked_rows::{PaymentRowToLookUp, RowLookupResponse};
use crate::round::ReconciliationRound;
use crate::rows::{DatabaseRowMatches, PaymentRow, RowMatchStrength};
use crate::state::CachedChargeIdLookup;
use crate::tracked::{ChargeId, PurchaseKey, TrackedCharge};
use payments::balance::is_offline_payment_method;
use payments::evidence::ChargeStatusClass;
use payments::ids::{ProviderRef, RecordId};
use payments::record::PaymentRowState;

/// Returns the indexes of the charges that a row stores, and that therefore pay no other row.
fn stored_charges(databases: &[Option<DatabaseRowMatches>]) -> BTreeSet<usize> {
    let hits = databases.iter().flatten().flat_map(|matches| &matches.rows);
    let stored = hits.filter(|hit| hit.tie == RowMatchStrength::Stored);
    stored.map(|hit| hit.charge).collect()
}

impl ReconciliationRound<'_> {
    /// Returns the stand-in for a row's charge, if the row should have one by now and stores no id.
    fn stand_in(&self, database: usize, row: &PaymentRow) -> Option<TrackedCharge> {
        let names_provider = row.has_own_method
            && !row.method.is_empty()
            && !self.scope.is_provider_unspecified(&row.method)
            && !is_offline_payment_method(&row.method);
        let is_free = row.money.as_ref().is_some_and(|money| money.minor <= 0);
        // The newest minutes are listed again by the next round.
        let is_settled = row.created_at < self.overlap.before(self.comparison_window().to);
        if !row.is_paid_without_id() || !names_provider || is_free || !is_settled {
            return None;
        }
        let id = ChargeId {
            id: ProviderRef::stand_in_for(&row.payment),
            account: row.account.clone(),
        };
        let mut stand_in = TrackedCharge::for_unknown_id(id, self.now);
        stand_in.purchase = Some(PurchaseKey::Payment(database, row.payment.clone(), None));
        stand_in.charge.reference = Some(row.payment.clone());
        stand_in.charge.order.clone_from(&row.order);
        stand_in.charge.created_at = Some(row.created_at);
        if let Some(money) = &row.money {
            stand_in.charge.money.amount = money.minor;
            money
                .currency
                .code()
                .clone_into(&mut stand_in.charge.money.currency);
        }
        Some(stand_in)
    }

    /// Returns the rows to ask about in place of those ids that only stand for a row's charge.
    pub fn rows_of_stand_ins(&self, ids: &[ChargeId]) -> Vec<PaymentRowToLookUp> {
        ids.iter()
            .filter_map(|id| self.row_of_stand_in(id))
            .collect()
    }

    fn row_of_stand_in(&self, asked: &ChargeId) -> Option<PaymentRowToLookUp> {
        if !asked.id.is_stand_in() {
            return None;
        }
        let stand_in = self.state.tracked.get(&asked.id)?;
        let payment = stand_in.charge.reference.clone()?;
        Some(PaymentRowToLookUp {
            database: stand_in.purchase.as_ref()?.database_index(),
            row: PaymentRow {
                id: RecordId::new(RecordId::PAYMENT_SCOPE, payment.as_str()),
                payment,
                order: stand_in.charge.order.clone(),
                method: self.scope.provider.as_str().to_lowercase(),
                has_own_method: true,
                account: asked.account.clone(),
                provider_ref: None,
                state: PaymentRowState::Paid,
                money: stand_in.charge.requested(),
                created_at: stand_in.made_at(),
            },
        })
    }

    pub(super) fn note_charged_rows_without_id(
        &mut self,
        page: &[ListedCharge],
        databases: &[Option<DatabaseRowMatches>],
    ) {
        let stored = stored_charges(databases);
        for (database, matches) in databases.iter().enumerate() {
            for hit in matches.iter().flat_map(|matches| &matches.rows) {
                let listed = page.get(hit.charge);
                let may_pay = listed.is_some_and(|listed| !listed.charge.is_unpaid());
                if may_pay && hit.row.is_paid_without_id() && !stored.contains(&hit.charge) {
                    let row = (database, hit.row.payment.clone());
                    self.shown.matched.insert(row, hit.row.created_at);
                }
            }
        }
    }

    pub(super) fn queue_unmatched_rows_without_id(&mut self, rows: &[(usize, PaymentRow)]) {
        if self.state.calibration.is_none() {
            return;
        }
        // Such a charge may be the row's, and is a finding itself unless something ties the two.
        let unowned_amounts: BTreeSet<i64> = (self.state.all_tracked())
            .filter(|tracked| tracked.purchase.is_none() && tracked.has_unrefunded_amount())
            .map(|tracked| tracked.charge.money.amount)
            .collect();
        for (database, row) in rows {
            let Some(stand_in) = self.stand_in(*database, row) else {
                continue;
            };
            if !self
                .shown
                .matched
                .contains_key(&(*database, row.payment.clone()))
                && !unowned_amounts.contains(&stand_in.charge.money.amount)
                && self.cached_charge_state(stand_in.id()).is_none()
                && !self.state.tracked.contains_key(stand_in.id())
            {
                self.state.unread.insert(stand_in.id_with_account());
                self.track_charge(stand_in);
            }
        }
    }

    /// `databases` has the rows of all charges in the responses, in their order.
    pub(in crate::round) fn note_lookups_of_rows_without_id(
        &mut self,
        responses: &[(PaymentRowToLookUp, RowLookupResponse)],
        databases: &[Option<DatabaseRowMatches>],
    ) {
        let stored = stored_charges(databases);
        let mut indexes = 0..;
        for (asked, response) in responses {
            let mut found = None;
            for (charge, index) in response.charges().iter().zip(&mut indexes) {
                if !charge.is_unpaid() && !stored.contains(&index) {
                    found = Some(charge.class);
                }
            }
            let id = ChargeId {
                id: ProviderRef::stand_in_for(&asked.row.payment),
                account: asked.row.account.clone(),
            };
            if self.state.tracked.contains_key(&id.id) {
                self.dequeue(&id);
            }
            let Some(stand_in) = self.stand_in(asked.database, &asked.row) else {
                continue;
            };
            let has_answered = matches!(
                response,
                RowLookupResponse::Nothing(_) | RowLookupResponse::Charges(_)
            );
            if let Some(class) = found {
                self.note_charge_of_row(id.id, class);
            } else if self.scope.capabilities.list.is_some()
                || (has_answered && self.can_find_charges_by_reference())
            {
                self.track_charge(stand_in);
            }
        }
    }

    fn note_charge_of_row(&mut self, stand_in: ProviderRef, class: ChargeStatusClass) {
        self.state.untrack(&stand_in, self.now);
        let resolved = CachedChargeIdLookup {
            charge: stand_in.clone(),
            class,
            at: self.now,
        };
        self.state.resolved.insert(stand_in, resolved);
    }
}
