//! Concludes which open payments put no money at risk. A conclusion outlasts an outage of the provider, during which the
//! comparison itself is NOT KNOWN.
//!
//! An open payment is never abandoned if it is in the state `unknown`, if its record is in progress, if it has an
//! uncaptured hold whose order is not placed, or if the provider does not know its stored id. Nor is it before the first
//! calibrated comparison, or if it is newer than the last one. Where no charges can be compared, only a row whose status
//! names a hold and that stores no id is set aside. That needs idempotency records, because an interrupted capture leaves
//! its record in progress.

use std::collections::{BTreeMap, BTreeSet};

use super::{CachedChargeIdLookup, LiveReconciliationSettings, ReconciliationState};
use crate::accounts::AccountProgress;
use crate::failed_calls::{ChargelessRow, find_failed_calls, has_unusual_rise};
use crate::open_payments::{
    AbandonedPeriod, HarmlessOpenPaymentCriteria, UnmatchedChargeAmountAndTime,
};
use crate::summary::PartialReconciliationPolicy;
use crate::tracked::{ChargePresenceAtProvider, TrackedCharge};
use payments::balance::is_offline_payment_method;
use payments::evidence::ChargeStatusClass;
use payments::finding::{FindingAcknowledgementKey, FindingKind};
use payments::ids::PaymentId;
use payments::time::Instant;

impl ReconciliationState {
    fn abandoned_periods(
        &self,
        unfinished: PartialReconciliationPolicy,
    ) -> BTreeMap<String, AbandonedPeriod> {
        let period = |(name, account): (&String, &AccountProgress)| {
            let compared = account.covered.newest_interval()?;
            let evicted = self.evidence.unattributed_charges_evicted_until();
            let from = compared
                .from
                .max(evicted.unwrap_or(compared.from))
                .timestamp();
            let period = AbandonedPeriod {
                from,
                to: compared.to.timestamp(),
                not_compared_before: (unfinished == PartialReconciliationPolicy::IsNotKnown)
                    .then_some(from),
            };
            Some((name.clone(), period))
        };
        self.accounts.iter().filter_map(period).collect()
    }

    /// Decides which of a database's rows are failed calls, and so do not count as abandoned.
    pub fn judge_chargeless_rows(&mut self, database: usize, rows: &[ChargelessRow], now: Instant) {
        let mut shown = self.evidence.unpaid_attempts(database, now);
        shown
            .payments
            .extend(self.asked_rows.payments_with_charge(database));
        let known = self.failed_calls.remove(&database).unwrap_or_default();
        let failed = find_failed_calls(rows, &shown, &known);
        if !failed.is_empty() {
            self.failed_calls.insert(database, failed);
        }
        if has_unusual_rise(rows, &shown) {
            self.unusual_rises.insert(database);
        } else {
            self.unusual_rises.remove(&database);
        }
    }

    pub fn failed_calls(&self, database: usize) -> BTreeSet<PaymentId> {
        let known = self.failed_calls.get(&database);
        known.cloned().unwrap_or_default()
    }

    /// Returns the criteria that select the open payments of one database that put no money at risk, or `None` before
    /// the first comparison.
    pub fn criteria_for_payments_not_at_risk(
        &self,
        scope: &LiveReconciliationSettings,
        database: usize,
        acknowledged: &BTreeSet<FindingAcknowledgementKey>,
        unfinished: PartialReconciliationPolicy,
        now: Instant,
    ) -> Option<HarmlessOpenPaymentCriteria> {
        self.covered.newest_interval()?;
        let methods = || self.groups.iter().map(|group| group.method.clone());
        let is_offline = |method: &String| {
            is_offline_payment_method(method)
                && scope.is_provider_unspecified(method)
                && !self.is_payment_method_of_provider(scope, method)
        };
        let is_unpaid = |one: &CachedChargeIdLookup| {
            matches!(
                one.class,
                ChargeStatusClass::Failed | ChargeStatusClass::Open
            )
        };
        // While the mapping may lack a table, a charge without a row is NOT KNOWN, and puts no open payment at risk.
        let is_undecided = |one: &TrackedCharge| {
            let kind = one.finding.as_ref().map(|finding| finding.kind);
            one.purchase.is_none()
                && (kind == Some(FindingKind::Undecided) || self.renewals.leaves_open(&one.charge))
        };
        let mut tracked = self.tracked.values();
        let may_lack_table = tracked.any(|one| is_undecided(one) && !one.charge.details.is_renewal);
        let is_old_and_unattributed = |one: &TrackedCharge| {
            !may_lack_table
                && !is_undecided(one)
                && one.purchase.is_none()
                && one.finding.is_none()
                && (one.has_unrefunded_amount() || one.may_still_take_money())
                && one.made_at() < scope.comparison_window(now).from
                && !self.tracked.contains_key(one.id())
        };
        // The recovery table asks for a person after the same time.
        let is_on_its_way = |one: &TrackedCharge| {
            one.charge.class == ChargeStatusClass::Pending
                && scope
                    .escalate_after
                    .is_none_or(|limit| now <= limit.after(one.made_at()))
        };
        let mut open = HarmlessOpenPaymentCriteria {
            unpaid_ids: self
                .resolved
                .iter()
                .filter(|(_, one)| is_unpaid(one))
                .map(|(id, _)| id.to_string())
                .collect(),
            unattributed: self
                .evidence
                .charges_without_paid_row()
                .filter(|one| is_old_and_unattributed(one))
                .flat_map(|one| {
                    UnmatchedChargeAmountAndTime::from_charge(one).amount_and_day_keys()
                })
                .collect(),
            failed_calls: self.failed_calls(database),
            offline_methods: methods().filter(is_offline).collect(),
            declined: self
                .evidence
                .charges_without_paid_row()
                .filter(|cached| cached.charge.class == ChargeStatusClass::Failed)
                .filter_map(|cached| cached.purchase.as_ref())
                .filter(|purchase| purchase.database_index() == database)
                .map(|purchase| purchase.id().to_owned())
                .collect(),
            ..HarmlessOpenPaymentCriteria::default()
        };
        if scope.capabilities.list.is_none() {
            open.unpaid_payments = self.asked_rows.unpaid_payments(database);
            open.unproven = self.asked_rows.unproven_payments(database);
            open.has_unusually_many_unproven = self.unusual_rises.contains(&database);
        } else if self.is_calibration_confirmed()
            && self.list_check.first_missing_charge().is_none()
        {
            // An empty list is evidence only where the provider has been seen to find our payments.
            let periods = self.abandoned_periods(unfinished);
            let own = methods().filter(|one| self.is_payment_method_of_provider(scope, one));
            open.methods = own.map(|method| (method, periods.clone())).collect();
            if scope.capabilities.lists_partial_charge_data() {
                let all = self.resolved.iter();
                let forgotten = all.filter(|(_, one)| one.class == ChargeStatusClass::Unrecognised);
                open.forgotten_ids = forgotten.map(|(id, _)| id.to_string()).collect();
            }
        }
        for one in self.tracked.values() {
            let payments = one.may_pay.iter().cloned();
            match &one.purchase {
                Some(purchase) if purchase.database_index() != database => {}
                Some(_) if is_on_its_way(one) || one.is_awaited => {
                    open.processing.extend(payments);
                }
                Some(_) if one.is_acknowledged(acknowledged) => {
                    let own = one
                        .finding
                        .iter()
                        .filter_map(|finding| finding.payment.clone());
                    open.acknowledged.extend(payments.chain(own));
                }
                Some(_) => open.except.extend(payments),
                None if one.presence == ChargePresenceAtProvider::UnknownId
                    || one.is_acknowledged(acknowledged)
                    || is_undecided(one) => {}
                None => open
                    .unattributed
                    .extend(UnmatchedChargeAmountAndTime::from_charge(one).amount_and_day_keys()),
            }
        }
        Some(open)
    }
}
