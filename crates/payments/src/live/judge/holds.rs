//! Judges the authorisation holds of placed orders. Shops that capture when they ship have many.
//! Such a hold is healthy until its last day, and leaves the order without money once it lapses.

use super::{Disagreement, Member};
use crate::evidence::Class;
use crate::live::finding::FindingKind;
use crate::live::rows::{Placement, RowMatch, Tie};
use crate::time::{Instant, Seconds, stamp};

/// How long before its expiry a hold is warned about.
const WARNING: Seconds = Seconds(86_400);

/// Whether the charge is the uncaptured hold that a placed order relies on.
pub(super) fn is_placed(one: &Member<'_>, rows: &[&RowMatch]) -> bool {
    let is_paid_otherwise = || rows.iter().any(|hit| hit.row.was_paid());
    one.charge.charge.class == Class::Authorised
        && (one.recorded.is_some()
            || (one.best.placement != Placement::None && !is_paid_otherwise()))
}

pub(super) fn disagreement(
    one: &Member<'_>,
    members: &[Member<'_>],
    rows: &[&RowMatch],
    now: Instant,
) -> Option<Disagreement> {
    let (charge, payment) = (one.charge, &one.best.row.payment);
    let money = Some(charge.taken());
    if is_placed(one, rows) {
        let expiry = charge.charge.details.hold_expires_at;
        let expiry = expiry.filter(|at| WARNING.before(*at) <= now)?;
        let detail = format!(
            "the hold of payment {payment} is not captured, and expires at {}",
            stamp(expiry)
        );
        return Some((FindingKind::HoldExpiring, money, detail));
    }
    let may_pay = |other: &Member<'_>| other.charge.holds_money() || other.charge.is_under_way();
    let has_lapsed = matches!(charge.charge.class, Class::Failed | Class::Reversed)
        && one.best.tie == Tie::Stored
        && one.best.placement == Placement::HoldRecorded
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
