//! The conditions for a payment whose charge has succeeded, or may still succeed.

use super::facts::Facts;
use super::found::{Found, FoundCharge};
use super::{Wait, compare_by_hand};
use crate::balance::{Charged, HOLD_EXPIRY_WARNING, TotalFit};
use crate::command_line::CommandLine;
use crate::evidence::{ChargeStatusClass, ObservedCharge};
use crate::record::SiblingPayment;
use crate::refusal::StepRefusal;
use crate::terms::{OrderPaymentModel, PaymentRowInsertTiming};

impl Found<'_> {
    /// Whether this payment's charge is the last part of the order's total.
    pub(super) fn completes_total(&self) -> bool {
        let balance = &self.purchase.balance;
        let mut paid = self
            .own()
            .filter(|own| own.is(ChargeStatusClass::Succeeded));
        matches!(balance.charged, Charged::Once | Charged::InParts(_))
            && paid.any(|own| balance.fit_with(own.charge) == TotalFit::Exact)
    }

    pub(super) fn money_not_due(&self, charge: &ObservedCharge) -> Option<StepRefusal> {
        let balance = &self.purchase.balance;
        let charged = format!("{} charged {}", charge.provider_ref, charge.money());
        if let TotalFit::Differs { paid, total } = balance.fit_with(charge) {
            return Some(compare_by_hand(format!(
                "{charged}. The order's total is {total}, and it would be paid with {paid}."
            )));
        }
        // Where an order is paid several times, a refund of another payment is another purchase's.
        let may_be_own_refund = !self.facts.detail.mapping.pays_order_several_times()
            || balance
                .rows
                .first()
                .is_some_and(|own| own.books.refunded > 0);
        if balance.has_unsent_refund && may_be_own_refund {
            return Some(compare_by_hand(format!(
                "{charged}, but your rows have a refund that the provider lacks."
            )));
        }
        None
    }

    pub(super) fn wait_beside(&self, paid: &ObservedCharge, other: &ObservedCharge) -> Wait {
        self.wait(format!(
            "{} succeeded, but {} is still {}.",
            paid.provider_ref, other.provider_ref, other.raw
        ))
    }

    pub(super) fn wait_until_final(&self, charge: &ObservedCharge) -> Wait {
        self.wait(format!(
            "{} is {} ({}), which is not final.",
            charge.provider_ref, charge.class, charge.raw
        ))
    }

    pub(super) fn abandoned_checkout(&self, checkout: &FoundCharge<'_>) -> Option<StepRefusal> {
        if !self.is_abandoned(checkout) || self.may_miss_last_attempt() {
            return None;
        }
        let (name, status) = (&checkout.charge.provider_ref, &checkout.charge.raw);
        Some(StepRefusal::new(
            format!("{name} ({status}) is waiting for the customer, who may still pay it."),
            format!("Have the payment service cancel {name} at the provider, then look up again."),
        ))
    }

    pub(super) fn expiring_hold(&self, hold: &ObservedCharge) -> Option<StepRefusal> {
        if hold.details.hold_expires_at? > HOLD_EXPIRY_WARNING.after(self.facts.now) {
            return None;
        }
        Some(StepRefusal::new(
            describe_hold(hold),
            "Escalate the record, so that the hold is captured or cancelled before then.",
        ))
    }

    pub(super) fn wait_for_capture(&self, hold: &ObservedCharge) -> Wait {
        self.wait(describe_hold(hold))
    }

    fn wait(&self, why: String) -> Wait {
        let look_again = self.next_lookup_time();
        Wait { why, look_again }
    }
}

fn describe_hold(hold: &ObservedCharge) -> String {
    let expiry = hold.details.hold_expires_at.map_or_else(
        || "at a time that is NOT KNOWN".to_owned(),
        |at| at.format("on %Y-%m-%d at %H:%M UTC").to_string(),
    );
    format!(
        "{} is an authorisation hold of {} that is not captured. Capture or release it in your application before it expires {expiry}.",
        hold.provider_ref,
        hold.money(),
    )
}

impl Facts<'_> {
    pub(super) fn stored_by_sibling(&self, charge: &ObservedCharge) -> Option<StepRefusal> {
        self.detail
            .siblings
            .iter()
            .find_map(|sibling| already_stored(charge, sibling))
    }

    pub(super) fn rows_missing_to_pay(&self, charge: &ObservedCharge) -> Option<StepRefusal> {
        if let Some(refusal) = self.unlinked_payment_row(charge) {
            return Some(refusal);
        }
        if self.detail.mapping.orders == OrderPaymentModel::NotMapped {
            return None;
        }
        self.unknown_order(charge)
    }

    /// Refuses a record without a payment row, although its service writes that row before it calls the provider.
    pub(super) fn unlinked_payment_row(&self, charge: &ObservedCharge) -> Option<StepRefusal> {
        if !self.lacks_payment_row()
            || self.detail.mapping.payment_row != PaymentRowInsertTiming::First
        {
            return None;
        }
        let name = &charge.provider_ref;
        Some(StepRefusal::new(
            format!("{name} is this record's charge, but no payment row is linked to the record."),
            "If your service writes a payment row, map `record` on the payments. Otherwise escalate the record.",
        ))
    }

    /// Refuses a record whose payment row is still to be inserted, if nothing says for which order.
    pub(super) fn unknown_order(&self, charge: &ObservedCharge) -> Option<StepRefusal> {
        if !self.lacks_payment_row() || self.detail.record.order.is_some() {
            return None;
        }
        let name = &charge.provider_ref;
        let resume = CommandLine::resume(&self.detail.record.id).option("--order", "ORDER");
        Some(StepRefusal::new(
            format!(
                "{name} is this record's charge, but neither the record nor the charge names the order."
            ),
            format!("Specify the order with {resume}, or let the client retry."),
        ))
    }

    /// A charge that has no rows at all is left to the webhook handler, which inserts them.
    fn lacks_payment_row(&self) -> bool {
        self.detail.record.payment.is_none() && !self.detail.rows.is_rowless_charge
    }
}

pub(super) fn already_stored(
    charge: &ObservedCharge,
    sibling: &SiblingPayment,
) -> Option<StepRefusal> {
    sibling.stores(charge).then(|| {
        compare_by_hand(format!(
            "Charge {} is already stored on payment {}.",
            charge.provider_ref, sibling.payment
        ))
    })
}
