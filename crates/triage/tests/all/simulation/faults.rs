//! Faults that a judge or a recovery table had once, put back on purpose: the world has to find each of them.
//!
//! What a faulty rule would overlook is taken out of the evidence before it is judged; the judge itself stays as it is.

use super::sources::{Sources, instant};
use payments::evidence::{AbsenceCertainty, ChargeStatusClass, LookupOutcome, ObservedCharge};
use payments::ids::PaymentId;
use payments::policy::OperatorContext;
use payments::terms::PaymentsAllowedPerOrder;
use payments::time::Seconds;

/// A rule that is broken.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Fault {
    /// "Not found" is believed at once, and once is enough.
    NotFoundAtOnce,
    /// A charge of the same order is taken for the payment's own.
    OrderIsEnough,
    /// One id that agrees makes a charge ours, whatever else is on it.
    OneIdIsEnough,
    /// A refund on its way is overlooked.
    RefundOverlooked,
    /// A lookup of yesterday counts as one of now.
    StaleIsFresh,
    /// What a lookup could not ask is taken for answered.
    NoResponseIsNo,
    /// Every order is paid once, whatever the schema says.
    AlwaysPaidOnce,
}

/// Every fault, each with a history that shows it.
pub(super) const FAULTS: [(Fault, u64); 7] = [
    (Fault::NotFoundAtOnce, 526),
    (Fault::OrderIsEnough, 90),
    (Fault::OneIdIsEnough, 2_249),
    (Fault::RefundOverlooked, 120),
    (Fault::StaleIsFresh, 737),
    (Fault::NoResponseIsNo, 1_319),
    (Fault::AlwaysPaidOnce, 53),
];

impl Fault {
    /// Makes the evidence what a judge with this fault sees.
    pub(super) fn distort(self, sources: &mut Sources, context: &mut OperatorContext, now: u64) {
        match self {
            Self::NotFoundAtOnce => {
                (context.policy.skew, context.policy.not_found_gap) = (Seconds(0), Seconds(0));
                context
                    .terms
                    .values_mut()
                    .for_each(|terms| terms.settle = Seconds(0));
                outcomes(sources, |outcome| {
                    if let LookupOutcome::NotFound { absence, .. } = outcome {
                        *absence = AbsenceCertainty::Consistent;
                    }
                });
                for key in &mut sources.keys {
                    let again = key.evidence.clone();
                    key.evidence.extend(again);
                }
            }
            Self::OrderIsEnough => {
                for key in &mut sources.keys {
                    let Some(detail) = &key.detail else { continue };
                    let (payment, sent) =
                        (detail.record.payment.clone(), detail.provider_key.clone());
                    for hit in key
                        .evidence
                        .iter_mut()
                        .flat_map(|one| hits(&mut one.outcome))
                    {
                        (hit.reference, hit.provider_key) = (payment.clone(), sent.clone());
                    }
                }
            }
            Self::OneIdIsEnough => {
                for key in &mut sources.keys {
                    let Some(detail) = &mut key.detail else {
                        continue;
                    };
                    detail.ref_owner = None;
                    let stored = detail.record.provider_ref.clone();
                    detail
                        .siblings
                        .iter_mut()
                        .for_each(|other| other.provider_ref = None);
                    for hit in key
                        .evidence
                        .iter_mut()
                        .flat_map(|one| hits(&mut one.outcome))
                    {
                        if stored.as_ref() == Some(&hit.provider_ref)
                            || detail.provider_key == hit.provider_key
                        {
                            hit.reference = detail
                                .record
                                .payment
                                .as_ref()
                                .map(|id| PaymentId::new(id.as_str()));
                            hit.order.clone_from(&detail.record.order);
                        }
                    }
                }
            }
            Self::RefundOverlooked => {
                let refund = |kind: &Option<String>| {
                    kind.as_deref()
                        .is_some_and(|kind| kind.starts_with("refund"))
                };
                sources
                    .case
                    .webhooks
                    .iter_mut()
                    .for_each(|events| events.retain(|event| !refund(&event.kind)));
                outcomes(sources, |outcome| {
                    for hit in hits(outcome)
                        .iter_mut()
                        .filter(|hit| hit.class == ChargeStatusClass::Refunding)
                    {
                        hit.class = ChargeStatusClass::Succeeded;
                    }
                });
            }
            Self::StaleIsFresh => {
                let looked = sources.keys.iter_mut().flat_map(|key| &mut key.evidence);
                looked.for_each(|one| one.started_at = instant(now));
            }
            Self::NoResponseIsNo => outcomes(sources, |outcome| match outcome {
                LookupOutcome::Found {
                    unanswered, others, ..
                } => (*unanswered, *others) = (None, AbsenceCertainty::Consistent),
                LookupOutcome::Unreachable { why, .. } => {
                    *outcome = LookupOutcome::NotFound {
                        absence: AbsenceCertainty::Consistent,
                        why: why.clone(),
                    };
                }
                LookupOutcome::NotFound { .. } => {}
            }),
            Self::AlwaysPaidOnce => sources.case.order_paid = Some(PaymentsAllowedPerOrder::Once),
        }
    }
}

fn outcomes(sources: &mut Sources, change: impl Fn(&mut LookupOutcome)) {
    sources
        .keys
        .iter_mut()
        .flat_map(|key| &mut key.evidence)
        .for_each(|one| change(&mut one.outcome));
}

fn hits(outcome: &mut LookupOutcome) -> &mut [ObservedCharge] {
    match outcome {
        LookupOutcome::Found { observed, .. } => observed,
        LookupOutcome::NotFound { .. } | LookupOutcome::Unreachable { .. } => &mut [],
    }
}
