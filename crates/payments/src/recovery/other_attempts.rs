//! Sets the charges of an order's other payments aside, so that a record can be proven to have none of its own.
//!
//! This happens only when a step for a record without a charge is asked for by name. `unstuck.shows_no_charge` applies
//! the same conditions to the stored lookups.

use std::borrow::Cow;

use crate::balance::ChargeOwner;
use crate::evidence::{ChargeStatusClass, Evidence, LookupOutcome, ObservedCharge};
use crate::payment::PaymentStatus;
use crate::record::{RecordDetail, RecordStatus, SiblingPayment};
use crate::resume::UnchargedStep;
use crate::terms::OrderPaymentModel;

/// Whether other payments have paid all of an order that is paid once, and still hold that money.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum OrderCover {
    Full,
    Lacking,
}

impl OrderCover {
    pub fn of(detail: &RecordDetail, lookups: &[Evidence]) -> Self {
        let mut paid = other_payments(detail)
            .filter(|sibling| sibling.status == PaymentStatus::Succeeded)
            .peekable();
        if detail.terms.orders != OrderPaymentModel::PaidOnce || paid.peek().is_none() {
            return Self::Lacking;
        }
        let latest = lookups
            .iter()
            .max_by_key(|lookup| (lookup.started_at, lookup.id));
        let charges = latest.map(Evidence::charges).unwrap_or_default();
        let own = detail.record.money.as_ref();
        let mut sum = 0_i64;
        for sibling in paid {
            if charges.iter().any(|charge| {
                belongs_to(charge, sibling)
                    && !is_kept_whole(charge)
                    && !is_earlier_decline(charge, sibling)
            }) {
                return Self::Lacking;
            }
            if let Some(money) = &sibling.money
                && own.is_none_or(|own| own.currency == money.currency)
            {
                sum = sum.saturating_add(money.minor);
            }
        }
        let due = detail
            .terms
            .rows
            .order_total
            .or(own.map(|money| money.minor));
        if due.is_some_and(|due| sum < due) {
            return Self::Lacking;
        }
        Self::Full
    }
}

/// Returns the lookups as they count for the requested step. One that shows nothing but attempts that cannot be this
/// record's has found nothing.
pub(super) fn set_aside<'e>(detail: &RecordDetail, lookups: &'e [Evidence]) -> Cow<'e, [Evidence]> {
    let (Some(step), RecordStatus::Processing) =
        (detail.terms.uncharged.requested, &detail.record.status)
    else {
        return Cow::Borrowed(lookups);
    };
    let cover = OrderCover::of(detail, lookups);
    let mut counted = lookups.to_vec();
    for lookup in &mut counted {
        if let LookupOutcome::Found {
            observed,
            unanswered: None,
            others,
        } = &lookup.outcome
            && !lookup.is_from_settlement_or_webhooks()
            && observed
                .iter()
                .all(|charge| is_set_aside(charge, detail, step, cover))
        {
            lookup.outcome = LookupOutcome::NotFound {
                absence: *others,
                why: "the order's charges belong to its other payments".to_owned(),
            };
        }
    }
    Cow::Owned(counted)
}

fn is_set_aside(
    charge: &ObservedCharge,
    detail: &RecordDetail,
    step: UnchargedStep,
    cover: OrderCover,
) -> bool {
    let owner = charge.determine_charge_owner(detail);
    if owner == ChargeOwner::Unnamed {
        return charge.is_matched_only_by_amount_and_time()
            && charge.class == ChargeStatusClass::Failed;
    }
    let sibling = other_payments(detail).find(|sibling| belongs_to(charge, sibling));
    let (ChargeOwner::ThisOrder, Some(sibling)) = (owner, sibling) else {
        return false;
    };
    match step {
        // A declined attempt that the customer can still repeat would be a second charge beside the retry.
        UnchargedStep::LetRetry => charge.class == ChargeStatusClass::Failed,
        UnchargedStep::NotCharged => {
            charge.is_declined()
                || (cover == OrderCover::Full && sibling.status == PaymentStatus::Succeeded)
        }
    }
}

fn other_payments(detail: &RecordDetail) -> impl Iterator<Item = &SiblingPayment> {
    let siblings = detail.siblings.iter();
    siblings.filter(|sibling| !sibling.has_same_idempotency_key(&detail.record.id))
}

fn belongs_to(charge: &ObservedCharge, sibling: &SiblingPayment) -> bool {
    is_stored_by(charge, sibling) || charge.reference.as_ref() == Some(&sibling.payment)
}

fn is_earlier_decline(charge: &ObservedCharge, sibling: &SiblingPayment) -> bool {
    charge.is_declined() && !is_stored_by(charge, sibling)
}

fn is_stored_by(charge: &ObservedCharge, sibling: &SiblingPayment) -> bool {
    sibling
        .provider_ref
        .as_ref()
        .is_some_and(|id| charge.is_known_by_id(id))
}

fn is_kept_whole(charge: &ObservedCharge) -> bool {
    charge.class == ChargeStatusClass::Succeeded && charge.kept() == Some(charge.money())
}
