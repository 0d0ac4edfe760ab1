//! Applies what an adapter says about its provider's limits to the outcome of a lookup.

use payments::evidence::{
    AbsenceCertainty, ChargeStatusClass, LookupOutcome, ObservedCharge, RefundVisibility,
};
use payments::query::ProviderLookUpQuery;
use payments::time::{Instant, Seconds};

use super::ask::Completeness;
use super::conclude::LookupWithResponse;
use crate::adapter::Adapter;

/// The `[limits]` section of an adapter: what the provider does not show, and the warnings about that.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ProviderLimitationWarnings {
    /// The warning that is shown with every successful charge of this provider.
    pub paid: Option<String>,
    /// The warning that is shown with a refund or chargeback whose amount was not read from the provider's response.
    pub returned: Option<String>,
    /// The warning that is shown when a lookup at this provider finds no charge.
    pub not_found: Option<String>,
    /// A sentence that says which unpaid checkouts the provider does not show.
    pub unknown_id: Option<String>,
    pub refunds: RefundVisibility,
}

pub fn apply_provider_limitations(
    adapter: &Adapter,
    query: &ProviderLookUpQuery,
    responses: &[LookupWithResponse<'_>],
    mut outcome: LookupOutcome,
    now: Instant,
) -> LookupOutcome {
    match &mut outcome {
        LookupOutcome::Found {
            observed, others, ..
        } => {
            let is_paid =
                |charge: &&mut ObservedCharge| charge.class == ChargeStatusClass::Succeeded;
            for charge in observed.iter_mut().filter(is_paid) {
                charge.details.caveats.extend(adapter.caveats.paid.clone());
                charge.details.refund_visibility = adapter.caveats.refunds;
            }
            for charge in observed
                .iter_mut()
                .filter(|charge| lacks_refund_or_chargeback_amount(charge))
            {
                charge
                    .details
                    .caveats
                    .extend(adapter.caveats.returned.clone());
            }
            let Some(delay) = adapter.decline_final_after else {
                return outcome;
            };
            treat_recent_declines_as_pending(observed, query, delay, now);
            let is_read = |(_, part): &LookupWithResponse<'_>| {
                matches!(
                    part.completeness,
                    Completeness::Complete
                        | Completeness::NotAsked(_)
                        | Completeness::Unsupported(_)
                )
            };
            if responses.iter().all(is_read)
                && are_all_declines_final(observed, query, adapter.terms.settle, now)
            {
                *others = AbsenceCertainty::Consistent;
            }
        }
        LookupOutcome::NotFound { why, .. } => {
            if let Some(caveat) = &adapter.caveats.not_found {
                *why = format!("{why}. {}", caveat.trim_end_matches('.'));
            }
        }
        LookupOutcome::Unreachable { .. } => {}
    }
    outcome
}

fn lacks_refund_or_chargeback_amount(charge: &ObservedCharge) -> bool {
    charge.class == ChargeStatusClass::ChargedBack
        || (charge.class == ChargeStatusClass::Reversed && charge.money.refunded.is_none())
}

/// Returns the creation time of a charge, or the time of our request if the provider reports none.
fn charge_or_request_time(charge: &ObservedCharge, query: &ProviderLookUpQuery) -> Option<Instant> {
    charge.created_at.or(query.window.map(|window| window.from))
}

/// Treats a decline that the bank may still overturn as pending. If the payment also has a successful charge, the
/// decline only adds a warning, so that a customer who paid at the second attempt does not wait for days.
fn treat_recent_declines_as_pending(
    observed: &mut [ObservedCharge],
    query: &ProviderLookUpQuery,
    delay: Seconds,
    now: Instant,
) {
    if delay == Seconds(0) {
        return;
    }
    let is_paid = |charge: &ObservedCharge| {
        charge.class == ChargeStatusClass::Succeeded && !charge.is_matched_only_by_amount_and_time()
    };
    let has_paid = observed.iter().any(is_paid);
    let mut mentions = Vec::new();
    for charge in observed.iter_mut() {
        let until = delay.after(charge_or_request_time(charge, query).unwrap_or(now));
        if charge.class != ChargeStatusClass::Failed
            || charge.is_matched_only_by_amount_and_time()
            || until <= now
        {
            continue;
        }
        let until = until.format("%Y-%m-%d at %H:%M UTC");
        let limit = format!("declined, but the bank may still authorise it until {until}");
        if has_paid {
            mentions.push(format!("{} was {limit}.", charge.provider_ref));
        } else {
            charge.class = ChargeStatusClass::Pending;
            charge.raw = format!("{}: {limit}", charge.raw);
        }
    }
    if let Some(paid) = observed.iter_mut().find(|charge| is_paid(charge)) {
        paid.details.caveats.extend(mentions);
    }
}

/// Whether all charges of the payment were declined, and so long ago that the provider's search would by now show any
/// later charge.
fn are_all_declines_final(
    observed: &[ObservedCharge],
    query: &ProviderLookUpQuery,
    settle: Seconds,
    now: Instant,
) -> bool {
    let is_over = |charge: &ObservedCharge| {
        charge.class == ChargeStatusClass::Failed
            && charge_or_request_time(charge, query).is_some_and(|at| settle.after(at) < now)
    };
    let own = || {
        observed
            .iter()
            .filter(|charge| charge.has_any_id_from_query(query))
    };
    own().next().is_some() && own().all(is_over)
}
