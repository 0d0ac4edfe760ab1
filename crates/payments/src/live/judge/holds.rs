//! Judges the authorisation holds of placed orders. Shops that capture when they ship have many.
//! Such a hold is healthy until its last day, and leaves the order without money once it lapses.

use super::{ChargeWithMatchingRows, MismatchDetails};
use crate::balance::{FindingKind, UncapturedOrderState};
use crate::evidence::ChargeStatusClass;
use crate::live::rows::{ChargeRowMatch, RowMatchStrength};
use crate::time::{Instant, Seconds, format_timestamp};

/// How long before an authorisation hold expires that a warning is raised.
const HOLD_EXPIRY_WARNING_PERIOD: Seconds = Seconds(86_400);

/// Whether the charge is the uncaptured authorisation hold that a placed order relies on.
pub(super) fn is_auth_hold_of_placed_order(
    one: &ChargeWithMatchingRows<'_>,
    rows: &[&ChargeRowMatch],
) -> bool {
    let is_paid_otherwise = || rows.iter().any(|hit| hit.row.was_paid());
    one.charge.charge.class == ChargeStatusClass::Authorised
        && (one.recorded.is_some()
            || (one.best.placement != UncapturedOrderState::None && !is_paid_otherwise()))
}

pub(super) fn find_auth_hold_mismatch(
    one: &ChargeWithMatchingRows<'_>,
    members: &[ChargeWithMatchingRows<'_>],
    rows: &[&ChargeRowMatch],
    now: Instant,
) -> Option<MismatchDetails> {
    let (charge, payment) = (one.charge, &one.best.row.payment);
    let money = Some(charge.captured_amount());
    if is_auth_hold_of_placed_order(one, rows) {
        let expiry = charge.charge.details.hold_expires_at;
        let expiry = expiry.filter(|at| HOLD_EXPIRY_WARNING_PERIOD.before(*at) <= now)?;
        let detail = format!(
            "the hold of payment {payment} is not captured, and expires at {}",
            format_timestamp(expiry)
        );
        return Some((FindingKind::HoldExpiring, money, detail));
    }
    let may_pay = |other: &ChargeWithMatchingRows<'_>| {
        other.charge.has_unrefunded_amount() || other.charge.may_still_take_money()
    };
    let has_lapsed = matches!(
        charge.charge.class,
        ChargeStatusClass::Failed | ChargeStatusClass::Reversed
    ) && one.best.tie == RowMatchStrength::Stored
        && one.best.placement == UncapturedOrderState::HoldRecorded
        && !members.iter().any(may_pay)
        && !rows.iter().any(|hit| hit.row.was_paid());
    has_lapsed.then(|| {
        let detail = format!(
            "payment {payment} is authorised in our database, but the provider holds no money \
             for it any more ({})",
            charge.charge.raw
        );
        (FindingKind::HoldLapsed, money, detail)
    })
}
