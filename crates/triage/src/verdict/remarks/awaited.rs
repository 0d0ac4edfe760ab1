//! Recognises a purchase of which the provider itself shows what is still to come. Nobody has to check such a purchase.

use crate::verdict::Awaited;
use crate::verdict::forming::ChargeSource;
use crate::verdict::forming::{CasePurchases, Purchase};
use payments::balance::{Balance, Basis, OpenEnd};
use payments::evidence::{ChargeStatusClass, ObservedCharge};

/// Returns what the purchase waits for, if nothing else about it is open or in doubt.
pub(crate) fn awaited(evidence: &CasePurchases<'_>, purchase: &Purchase<'_>) -> Option<Awaited> {
    let balance = &purchase.balance;
    // An old bundle does not tell a checkout from a charge that is being processed.
    let is_searched = !matches!(
        balance.basis,
        None | Some(Basis::KnownAttempts | Basis::Bundle)
    );
    let mut charges = purchase.charges.iter();
    let is_certain = is_searched
        && balance.doubts.is_empty()
        && balance.discrepancies.is_empty()
        && charges.all(|charge| charge.source == ChargeSource::Provider)
        && purchase.unasked_keys(evidence.case).is_empty()
        && (balance.open_ends.iter()).all(|end| is_shown_by_provider(end, balance));
    if !is_certain {
        return None;
    }
    let open = balance.counted().map(|entry| &entry.charge);
    let awaited: Option<Vec<Awaited>> = open
        .filter(|charge| is_open(charge))
        .map(awaited_by)
        .collect();
    awaited?.into_iter().max()
}

fn is_open(charge: &ObservedCharge) -> bool {
    matches!(
        charge.status(),
        ChargeStatusClass::Pending
            | ChargeStatusClass::Authorised
            | ChargeStatusClass::Open
            | ChargeStatusClass::Unrecognised
    )
}

fn awaited_by(charge: &ObservedCharge) -> Option<Awaited> {
    let status = charge.status();
    if charge.is_declined_for_now() {
        Some(Awaited::FinalDecline)
    } else if status == ChargeStatusClass::Open {
        Some(Awaited::Customer)
    } else if status == ChargeStatusClass::Authorised {
        Some(Awaited::Capture)
    } else if status == ChargeStatusClass::Unrecognised {
        None
    } else {
        Some(Awaited::Money)
    }
}

fn is_shown_by_provider(end: &OpenEnd, balance: &Balance) -> bool {
    match end {
        OpenEnd::Processing(_)
        | OpenEnd::Hold(_)
        | OpenEnd::PlacedHold(_)
        | OpenEnd::Checkout(_)
        | OpenEnd::AbandonedCheckout(_)
        | OpenEnd::Unclosed(_) => true,
        OpenEnd::Attempt(row) => {
            let mut charges = balance.counted();
            charges.any(|entry| entry.row == Some(*row) && is_open(&entry.charge))
        }
        OpenEnd::Refund(_)
        | OpenEnd::BookedRefund(_)
        | OpenEnd::OrderUpdate(_)
        | OpenEnd::Worker(_) => false,
    }
}
