//! The charges of a purchase as the customer sees them, each with what is to be done about it.

use payments::evidence::{ChargeStatusClass, DisputeState, ObservedCharge, RefundState};
use payments::ids::ProviderRef;

use super::summary::Tone;
use crate::case::{Charge, Payment, SupportCase};
use crate::verdict::{SupportCaseVerdict, exported_charges};
use crate::zone::{ShopTimeZone, shop_local_time};

const NOT_KNOWN: &str = "NOT KNOWN";

/// What is to be done about one charge of a purchase that was charged twice.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Advice {
    Keep,
    Refund,
}

impl Advice {
    pub fn label(self) -> &'static str {
        match self {
            Self::Keep => "KEEP",
            Self::Refund => "REFUND",
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChargeRow {
    /// Absent unless a refund is owed, and the balance names the charge.
    pub advice: Option<Advice>,
    pub tone: Tone,
    pub amount: String,
    /// The day and time in the shop's zone.
    pub when: String,
    pub status: String,
    /// The status of the payment row that the charge belongs to.
    pub ours: String,
    pub id: String,
}

/// Returns the case's own charges, and then those that no id ties to anybody. Without an adapter, the own charges are those
/// of a loaded export.
pub(super) fn charge_rows(
    case: &SupportCase,
    verdict: &SupportCaseVerdict,
) -> Option<Vec<ChargeRow>> {
    let exported;
    let own = if let Some(charges) = &case.charges {
        charges
    } else {
        exported = exported_charges(case);
        if exported.is_empty() {
            return None;
        }
        &exported
    };
    let own = own
        .iter()
        .map(|charge| (charge, status_of_payment(case, verdict, charge)));
    let possible = case
        .unattributed_to_show()
        .map(|charge| (charge, "unattributed".to_owned()));
    let zone = case.zone.as_ref();
    let row = |(charge, ours): (&Charge, String)| {
        let (tone, status) = describe_charge_state(&charge.observed, zone);
        let minor = (charge.observed.money.captured)
            .filter(|sum| *sum > 0)
            .or(charge.amount());
        let amount = charge.money_of(minor);
        let when = (charge.observed.created_at)
            .map(|at| shop_local_time(zone, at).0.format("%m-%d %H:%M"));
        ChargeRow {
            advice: advice(charge, verdict),
            tone,
            amount: amount.map_or_else(|| NOT_KNOWN.to_owned(), |money| money.to_string()),
            when: when.map_or_else(|| NOT_KNOWN.to_owned(), |when| when.to_string()),
            status,
            ours,
            id: charge
                .id()
                .map_or_else(|| "-".to_owned(), ProviderRef::to_string),
        }
    };
    Some(own.chain(possible).map(row).collect())
}

fn advice(charge: &Charge, verdict: &SupportCaseVerdict) -> Option<Advice> {
    let mut owing = verdict
        .orders
        .iter()
        .filter(|one| !one.certain_refunds().is_empty());
    let order = owing.find(|one| one.charges.iter().any(|id| charge.has_id(id)))?;
    let is_owed = (order.certain_refunds().iter()).any(|owed| charge.has_id(&owed.charge));
    Some(if is_owed {
        Advice::Refund
    } else {
        Advice::Keep
    })
}

/// Describes the state of a charge from the customer's point of view.
fn describe_charge_state(charge: &ObservedCharge, zone: Option<&ShopTimeZone>) -> (Tone, String) {
    let refunded = charge.money.refunded.unwrap_or(0) > 0;
    let has_failed_refund = charge
        .details
        .refunds
        .iter()
        .any(|refund| refund.state == RefundState::Failed);
    if let (ChargeStatusClass::Authorised, Some(expiry)) =
        (charge.status(), charge.details.hold_expires_at)
    {
        return (
            Tone::Caution,
            shop_local_time(zone, expiry)
                .0
                .format("hold to %m-%d %H:%M")
                .to_string(),
        );
    }
    let (tone, word) = match charge.status() {
        ChargeStatusClass::Succeeded if refunded => (Tone::Caution, "charged, part refunded"),
        ChargeStatusClass::Succeeded if has_failed_refund => {
            (Tone::Caution, "charged, refund failed")
        }
        ChargeStatusClass::Succeeded if charge.details.dispute == Some(DisputeState::Won) => {
            (Tone::Plain, "charged, dispute won")
        }
        ChargeStatusClass::Open if charge.details.declined_because.is_some() => {
            (Tone::Faint, "declined, still open")
        }
        ChargeStatusClass::Pending if charge.is_declined_for_now() => {
            (Tone::Caution, "declined, not final")
        }
        ChargeStatusClass::Succeeded => (Tone::Plain, "charged"),
        ChargeStatusClass::Authorised => (Tone::Faint, "authorised, not charged"),
        ChargeStatusClass::Pending => (Tone::Caution, "not final yet"),
        ChargeStatusClass::Open => (Tone::Faint, "waiting for customer"),
        ChargeStatusClass::Failed if charge.details.declined_because.is_none() => {
            (Tone::Faint, "failed, not charged")
        }
        ChargeStatusClass::Failed => (Tone::Faint, "declined, not charged"),
        ChargeStatusClass::Settled => (Tone::Faint, "settled, not charged"),
        ChargeStatusClass::Reversed => (Tone::Faint, "refunded"),
        ChargeStatusClass::Refunding => (Tone::Caution, "being refunded"),
        ChargeStatusClass::Disputed => (Tone::Caution, "disputed with the bank"),
        ChargeStatusClass::ChargedBack => (Tone::Faint, "charged back"),
        ChargeStatusClass::Unrecognised => (Tone::Unknown, "NOT KNOWN"),
    };
    (tone, word.to_owned())
}

fn status_of_payment(case: &SupportCase, verdict: &SupportCaseVerdict, charge: &Charge) -> String {
    let Some(payments) = &case.payments else {
        return NOT_KNOWN.to_owned();
    };
    let mut judged = (verdict.orders.iter()).flat_map(|order| &order.balance.payment_statuses);
    if let Some((_, status)) = judged.find(|(id, _)| charge.has_id(id)) {
        return status.to_string();
    }
    // The verdict may not be about this charge's order.
    let stores_charge = |row: &&Payment| row.provider_ref().is_some_and(|id| charge.has_id(id));
    let row = payments.iter().find(stores_charge);
    row.and_then(|row| row.status.as_ref())
        .map_or_else(|| "no payment".to_owned(), ToString::to_string)
}

#[cfg(test)]
mod tests {
    use payments::samples::charge_of_sample_payment;

    use super::*;

    #[test]
    fn a_hold_that_was_partly_captured_is_a_charge() {
        let mut hold = charge_of_sample_payment("ch_1", ChargeStatusClass::Authorised);
        hold.money.captured = Some(0);
        assert_eq!(
            describe_charge_state(&hold, None).1,
            "authorised, not charged"
        );
        hold.money.captured = Some(hold.money.amount * 7 / 10);
        assert_eq!(describe_charge_state(&hold, None).1, "charged");
    }
}
