//! Row 4: another payment has paid the order, and this payment was charged as well.

use super::found::{Found, FoundCharge};
use super::paid::already_stored;
use super::{Wait, compare_by_hand};
use crate::balance::ChargeOwner;
use crate::evidence::{ChargeStatusClass, ObservedCharge};
use crate::finding::FindingKind;
use crate::ids::ProviderRef;
use crate::payment::PaymentStatus;
use crate::record::SiblingPayment;
use crate::refusal::StepRefusal;

/// What has become of the money of a second payment.
pub(super) enum SecondPayment<'a> {
    Kept(StepRefusal),
    Refunding(Wait),
    /// Its only charge was refunded in full.
    Refunded(&'a ObservedCharge),
}

impl<'a> Found<'a> {
    /// Returns `None` for what later rules decide: charges that are not final, may be somebody else's, or took no money.
    pub(super) fn second_payment(&self) -> Option<SecondPayment<'a>> {
        let paid = self.sibling_that_paid()?;
        let mut with_money: Vec<&FoundCharge<'a>> = Vec::new();
        let mut has_hold = false;
        for found in &self.charges {
            if matches!(
                found.owner,
                ChargeOwner::ThisOrder | ChargeOwner::Another { .. }
            ) {
                continue;
            }
            if found.charge.class.has_ever_moved_money() {
                with_money.push(found);
            } else if found.is(ChargeStatusClass::Authorised) {
                has_hold = true;
            } else if !found.is(ChargeStatusClass::Failed) {
                return None;
            }
        }
        if with_money
            .iter()
            .any(|found| self.facts.foreign(found).is_some())
        {
            return None;
        }
        let first = with_money.first()?.charge;
        if let Some(refusal) = already_stored(first, paid) {
            return Some(SecondPayment::Kept(refusal));
        }
        let kept = with_money
            .iter()
            .find(|found| !found.is_refunded() && !found.is(ChargeStatusClass::Refunding));
        if let Some(kept) = kept {
            return Some(SecondPayment::Kept(
                self.refuse_second_payment(paid, kept.charge),
            ));
        }
        // A hold can still be captured.
        if has_hold {
            return None;
        }
        if let Some(refunding) = with_money
            .iter()
            .find(|found| found.is(ChargeStatusClass::Refunding))
        {
            return Some(SecondPayment::Refunding(self.wait_for_refund(format!(
                "Payment {} paid this order, and the refund of {} is in progress.",
                paid.payment, refunding.charge.provider_ref
            ))));
        }
        (with_money.len() == 1).then_some(SecondPayment::Refunded(first))
    }

    fn sibling_that_paid(&self) -> Option<&'a SiblingPayment> {
        let detail = self.facts.detail;
        // A further payment is intended in both of these cases.
        if detail.mapping.pays_order_several_times() || self.completes_total() {
            return None;
        }
        detail
            .siblings
            .iter()
            .find(|sibling| sibling.status == PaymentStatus::Succeeded)
    }

    /// The refusal speaks of a double charge only if the balance does.
    fn refuse_second_payment(&self, paid: &SiblingPayment, charge: &ObservedCharge) -> StepRefusal {
        let theirs = paid
            .provider_ref
            .as_ref()
            .map_or("no provider id", ProviderRef::as_str);
        let is_paid = format!(
            "Payment {} ({theirs}) already paid this order",
            paid.payment
        );
        if self
            .purchase
            .discrepancies()
            .any(|discrepancy| discrepancy.kind == FindingKind::ChargedTwice)
        {
            let StepRefusal { why, way_out, .. } = self.purchase.refuse_double_charge();
            return StepRefusal::new(format!("{is_paid}. {why}"), way_out);
        }
        compare_by_hand(format!(
            "{is_paid}, and {} charged {} as well.",
            charge.provider_ref,
            charge.money()
        ))
    }
}
