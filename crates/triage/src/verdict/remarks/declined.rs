//! Recognises a purchase of which the provider has declined every attempt.

use crate::verdict::conclude::Ticket;
use crate::verdict::forming::ChargeSource;
use crate::verdict::forming::Purchase;
use crate::verdict::{DoubleChargeVerdict, LooseEnd};
use payments::balance::{Basis, OpenEnd};

/// Whether every attempt has failed, and the provider gives a reason. A checkout that has merely expired has none.
pub(crate) fn is_declined(purchase: &Purchase<'_>) -> bool {
    let mut charges = purchase.charges.iter();
    has_failed(purchase) && charges.any(|charge| charge.observed.details.declined_because.is_some())
}

/// Whether the provider itself has said of each attempt that it failed.
fn has_failed(purchase: &Purchase<'_>) -> bool {
    !purchase.charges.is_empty()
        && purchase
            .charges
            .iter()
            .all(|charge| charge.source == ChargeSource::Provider && charge.observed.is_declined())
}

/// Returns the loose end of a declined purchase that is still open, if no other attempt can be unseen or on its way.
pub(crate) fn loose_end(ticket: Ticket<'_, '_>) -> Option<LooseEnd> {
    let balance = ticket.balance;
    let is_at_rest = balance.open_ends.iter().all(|end| {
        matches!(
            end,
            OpenEnd::Checkout(_) | OpenEnd::AbandonedCheckout(_) | OpenEnd::Unclosed(_)
        )
    });
    let is_complete = balance
        .basis
        .as_ref()
        .is_some_and(|basis| *basis != Basis::KnownAttempts)
        && balance.doubts.is_empty()
        && !ticket.purchase.is_orderless()
        && (ticket.purchase.unasked_keys(ticket.evidence.case)).is_empty();
    let is_open =
        ticket.verdict == DoubleChargeVerdict::InDoubt && balance.discrepancies.is_empty();
    (is_open && is_at_rest && is_complete && has_failed(ticket.purchase))
        .then_some(LooseEnd::OpenAfterDecline)
}
