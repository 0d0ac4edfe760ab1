//! Decides whether facts show that one charge repeats another. Nothing else supports a refund.

use super::limits::MAX_GAP_BETWEEN_ATTEMPTS;
use super::{Entry, Purchase, RefundObstacle};
use crate::evidence::ChargeMatchBasis;
use crate::time::gap;
use crate::undecided::GuessedLink;

/// Returns what keeps two charges from being one purchase by facts.
pub(super) fn missing_fact(purchase: &Purchase, pair: [&Entry; 2]) -> Option<RefundObstacle> {
    let is_stated = |entry: &&Entry| entry.charge.details.found_by == ChargeMatchBasis::Statement;
    if pair.iter().any(is_stated) {
        return Some(RefundObstacle::Stated);
    }
    let is_guessed = |link| purchase.decisions.guessed.contains(&link);
    let if_guessed = |link| is_guessed(link).then_some(RefundObstacle::Guessed);
    // Only the ids on the charges count here, and no row that was paired with them for lack of another.
    if let [Some(first), Some(second)] = pair.map(|entry| entry.owner.row()) {
        let key = |row: usize| purchase.rows.get(row)?.operation.as_ref();
        if first == second {
            return None;
        }
        if key(first).is_some() && key(first) == key(second) {
            return if_guessed(GuessedLink::Key);
        }
    }
    if have_different_invoices(pair) {
        return Some(RefundObstacle::Invoices);
    }
    if are_over_a_day_apart(purchase, pair) {
        return Some(RefundObstacle::DaysApart);
    }
    if is_guessed(GuessedLink::PaidOnce) {
        return Some(RefundObstacle::MayBePaidAgain);
    }
    if_guessed(GuessedLink::Order)
}

/// Whether two charges look like periods of a subscription, whose renewals may all carry the ids of its first payment.
pub(super) fn may_be_renewal(purchase: &Purchase, pair: [&Entry; 2]) -> bool {
    have_different_invoices(pair) && are_over_a_day_apart(purchase, pair)
}

fn have_different_invoices([first, second]: [&Entry; 2]) -> bool {
    first.charge.details.invoice != second.charge.details.invoice
}

/// A charge without a time is dated by its row.
fn are_over_a_day_apart(purchase: &Purchase, pair: [&Entry; 2]) -> bool {
    let time = |entry: &Entry| {
        let of_row = purchase.row(entry.row).and_then(|row| row.created_at);
        entry.charge.made_at().or(of_row)
    };
    let [Some(first), Some(second)] = pair.map(time) else {
        return false;
    };
    gap(first, second) > MAX_GAP_BETWEEN_ATTEMPTS
}
