//! Sets the charges of an order's other payments aside, so that a record can be proven to have none of its own.
//!
//! This happens only when a step for a record without a charge is asked for by name. `unstuck.shows_no_charge` applies
//! the same conditions to the stored lookups.
//!
//! A retry ignores the charges that have failed and can no longer be paid. Marking as not charged ignores all declines,
//! and also the charges of other payments that have paid the whole order. A charge that carries this record's key or this
//! payment's id is never ignored.

use std::borrow::Cow;

use super::not_found::is_strongly_consistent_not_found;
use crate::balance::ChargeOwner;
use crate::evidence::{ChargeStatusClass, Evidence, LookupOutcome, ObservedCharge};
use crate::payment::PaymentStatus;
use crate::policy::{Policy, ProviderGuarantees};
use crate::record::{RecordDetail, RecordStatus, RecoveryPoint, SiblingPayment};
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
        if detail.mapping.orders != OrderPaymentModel::PaidOnce || paid.peek().is_none() {
            return Self::Lacking;
        }
        let charges = Evidence::newest(lookups).map_or_default(Evidence::charges);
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
        let due = detail.rows.order_total.or(own.map(|money| money.minor));
        if due.is_some_and(|due| sum < due) {
            return Self::Lacking;
        }
        Self::Full
    }
}

/// Whether other payments have paid the order, and a lookup after this record's last possible attempt shows no charge
/// of its own.
pub fn is_dead_beside_paid_order(
    detail: &RecordDetail,
    lookup: &Evidence,
    policy: &Policy,
    guarantees: &ProviderGuarantees,
) -> bool {
    let lookups = std::slice::from_ref(lookup);
    let Some(last_attempt) = detail.latest_possible_charge_request_time(policy) else {
        return false;
    };
    OrderCover::of(detail, lookups) == OrderCover::Full
        && detail.record.provider_ref.is_none()
        && lookup.disputed.is_none()
        && detail.record.recovery_point != Some(RecoveryPoint::Charged)
        && lookup.started_at > policy.skew.after(guarantees.settle.after(last_attempt))
        && set_aside(detail, lookups, UnchargedStep::NotCharged)
            .iter()
            .all(is_strongly_consistent_not_found)
}

/// Returns the lookups as they count for the requested step. One that shows nothing but attempts that cannot be this
/// record's has found nothing.
pub(super) fn set_aside<'e>(
    detail: &RecordDetail,
    lookups: &'e [Evidence],
    step: UnchargedStep,
) -> Cow<'e, [Evidence]> {
    if detail.record.status != RecordStatus::Processing {
        return Cow::Borrowed(lookups);
    }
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
    sibling.stores(charge) || charge.reference.as_ref() == Some(&sibling.payment)
}

fn is_earlier_decline(charge: &ObservedCharge, sibling: &SiblingPayment) -> bool {
    charge.is_declined() && !sibling.stores(charge)
}

fn is_kept_whole(charge: &ObservedCharge) -> bool {
    charge.class == ChargeStatusClass::Succeeded && charge.kept() == Some(charge.money())
}
