//! Row 4: another payment has paid the order, and this payment was charged as well.

use super::found::{LookupWithCharges, refuse_charge_stored_elsewhere};
use super::hits::Hit;
use super::{Decision, MANUAL_RECONCILIATION_ADVICE, RecoveryStep, TableRow};
use crate::balance::{ChargeOwner, Charged, TotalFit};
use crate::evidence::{ChargeStatusClass, ObservedCharge};
use crate::finding::FindingKind;
use crate::payment::PaymentStatus;
use crate::record::SiblingPayment;
use crate::refusal::StepRefusal;
use crate::terms::OrderPaymentModel;

impl<'a> LookupWithCharges<'a> {
    /// Whether this payment's charge is the last part of the order's total.
    pub(super) fn completes_total(&self) -> bool {
        let balance = &self.purchase.balance;
        let mut own = self
            .hits
            .iter()
            .filter(|hit| hit.is_own() && hit.is(ChargeStatusClass::Succeeded));
        matches!(balance.charged, Charged::Once | Charged::InParts(_))
            && own.any(|hit| balance.fit_with(hit.charge) == TotalFit::Exact)
    }

    /// Refuses a charge that would not leave the order with its total, or whose money may have been paid back by hand.
    pub(super) fn refuse_if_not_due(&self, charge: &ObservedCharge) -> Option<Decision> {
        let balance = &self.purchase.balance;
        let charged = format!("{} charged {}", charge.provider_ref, charge.money());
        if let TotalFit::Differs { paid, total } = balance.fit_with(charge) {
            let why = format!(
                "{charged}. The order's total is {total}, and it would be paid with {paid}."
            );
            return Some(Decision::refuse(
                TableRow::ChargeDiffers,
                why,
                MANUAL_RECONCILIATION_ADVICE,
            ));
        }
        let is_paid_once = self.case.detail.terms.orders != OrderPaymentModel::PaidSeveralTimes;
        let has_own_refund = balance
            .rows
            .first()
            .is_some_and(|row| row.books.refunded > 0);
        if balance.has_unsent_refund && (is_paid_once || has_own_refund) {
            let why = format!("{charged}, but your rows have a refund that the provider lacks.");
            return Some(Decision::refuse(
                TableRow::ChargeDiffers,
                why,
                MANUAL_RECONCILIATION_ADVICE,
            ));
        }
        None
    }

    fn paid_sibling(&self) -> Option<&'a SiblingPayment> {
        if self.completes_total() {
            return None;
        }
        let detail = self.case.detail;
        let mut siblings = detail.siblings.iter();
        siblings
            .find(|sibling| sibling.status == PaymentStatus::Succeeded)
            .filter(|_| detail.terms.orders != OrderPaymentModel::PaidSeveralTimes)
    }

    /// Decides the recovery step if another payment paid the order and this payment was charged as well (row 4 of the
    /// recovery table). Charges in the wrong mode, and charges that are not final, are left to later rows.
    pub(super) fn decide_beside_paid_payment(&self) -> Option<Decision> {
        let paid = self.paid_sibling()?;
        let possible = |hit: &&Hit<'_>| {
            !hit.is_of_order() && !matches!(hit.owner, ChargeOwner::Another { .. })
        };
        let (moved, unmoved): (Vec<&Hit<'_>>, Vec<_>) = (self.hits.iter().filter(possible))
            .partition(|hit| hit.charge.class.has_ever_moved_money());
        let is_held = unmoved
            .iter()
            .any(|hit| hit.is(ChargeStatusClass::Authorised));
        let is_final = |hit: &&Hit<'_>| {
            hit.is(ChargeStatusClass::Failed) || hit.is(ChargeStatusClass::Authorised)
        };
        if !unmoved.iter().all(is_final)
            || moved
                .iter()
                .any(|hit| self.case.refuse_if_foreign(hit).is_some())
        {
            return None;
        }
        let first = moved.first()?.charge;
        let stored = paid.provider_ref.as_ref();
        if stored.is_some_and(|stored| first.is_known_by_id(stored)) {
            return Some(refuse_charge_stored_elsewhere(
                first,
                paid.payment.as_str(),
                TableRow::OrderPaidByAnother,
            ));
        }
        let is_refunding = |hit: &Hit<'_>| hit.is(ChargeStatusClass::Refunding);
        if let Some(kept) = moved
            .iter()
            .find(|hit| !hit.is_refunded() && !is_refunding(hit))
        {
            return Some(Decision::new(
                TableRow::OrderPaidByAnother,
                RecoveryStep::Refuse(self.refuse_second_payment(paid, kept.charge)),
            ));
        }
        match (moved.iter().find(|hit| is_refunding(hit)), moved.as_slice()) {
            _ if is_held => None,
            (Some(pending), _) => {
                let why = format!(
                    "Payment {} paid this order, and the refund of {} is in progress.",
                    paid.payment, pending.charge.provider_ref
                );
                Some(Decision::wait(
                    TableRow::OrderPaidByAnother,
                    why,
                    self.next_refund_lookup_time(),
                ))
            }
            (None, [_]) => Some(
                self.wait_or_refuse_if_inconclusive(first)
                    .unwrap_or_else(|| {
                        let charge = first.clone();
                        Decision::new(
                            TableRow::OrderPaidByAnother,
                            RecoveryStep::FinishAsReversed { charge },
                        )
                    }),
            ),
            (None, _) => None,
        }
    }

    /// Words the refusal of a charge beside a paid payment. It is a double charge only if the balance says so.
    fn refuse_second_payment(&self, paid: &SiblingPayment, charge: &ObservedCharge) -> StepRefusal {
        let theirs = paid.provider_ref.as_ref();
        let theirs = theirs.map_or("no provider id", |stored| stored.as_str());
        let is_paid = format!(
            "Payment {} ({theirs}) already paid this order",
            paid.payment
        );
        if self.purchase.has(FindingKind::ChargedTwice) {
            let StepRefusal { why, way_out, .. } = self.purchase.refuse_double_charge();
            return StepRefusal::new(format!("{is_paid}. {why}"), way_out);
        }
        let why = format!(
            "{is_paid}, and {} charged {} as well.",
            charge.provider_ref,
            charge.money()
        );
        StepRefusal::new(why, MANUAL_RECONCILIATION_ADVICE)
    }
}
