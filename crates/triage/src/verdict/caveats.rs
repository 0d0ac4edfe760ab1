//! Adds to a verdict what its provider cannot show.

use super::books::Purchase;
use super::conclude::One;
use super::next::Need;
use super::{Confidence, Verdict};
use payments::evidence::Class;

pub(super) fn weigh(purchase: &Purchase<'_>, one: &mut One) {
    let charges = || purchase.standing().filter_map(|placed| placed.seen.charge);
    for caveat in charges().flat_map(|charge| &charge.caveats) {
        if !one.because.contains(caveat) {
            one.because.push(caveat.clone());
        }
    }
    // A status that was escalated because nobody knows its meaning supports no verdict.
    let mut all = purchase
        .charges
        .iter()
        .filter_map(|placed| placed.seen.charge);
    if one.verdict == Verdict::InDoubt
        && one.needs.contains(&Need::Person)
        && all.any(|charge| charge.class == Some(Class::Unrecognised))
    {
        one.verdict = Verdict::NotKnown;
        one.at_most(Confidence::Medium);
    }
    // "Charged once" stays true after a refund. These two say that the merchant still has the money.
    let claims_money = matches!(
        one.verdict,
        Verdict::PaidNotRecorded | Verdict::ChargedTwice
    );
    if claims_money && charges().any(|charge| !charge.refund_visibility.is_shown()) {
        one.at_most(Confidence::Medium);
        // One of the charges may have been refunded already.
        if one.needs.remove(&Need::RefundOne) {
            one.needs.insert(Need::Person);
        }
    }
}
