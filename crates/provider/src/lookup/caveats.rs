//! Applies what an adapter says about its provider's limits to the outcome of a lookup.

use payments::evidence::{AbsenceCertainty, ChargeStatusClass, LookupOutcome, ObservedCharge};
use payments::query::ProviderLookUpQuery;
use payments::time::{Instant, Seconds};

use super::ask::{Completeness, LookupResponse};
use crate::adapter::Adapter;
use crate::adapter::limits::ProviderLimitationWarnings;

const AMOUNT_NOT_CONFIRMED: &str =
    "The amount is not confirmed. The provider shows only a status, so it is that of our row.";

pub fn apply(
    adapter: &Adapter,
    query: &ProviderLookUpQuery,
    responses: &[LookupResponse<'_>],
    outcome: &mut LookupOutcome,
    now: Instant,
) {
    if let LookupOutcome::NotFound { why, .. } = outcome
        && let Some(caveat) = &adapter.caveats.not_found
    {
        *why = format!("{why}. {}", caveat.trim_end_matches('.'));
    }
    assume_own_amount(query, outcome);
    let LookupOutcome::Found {
        observed, others, ..
    } = outcome
    else {
        return;
    };
    for charge in observed.iter_mut() {
        add_warnings(charge, &adapter.caveats);
    }
    let Some(delay) = adapter.decline_final_after else {
        return;
    };
    treat_recent_declines_as_pending(observed, query, delay, now);
    // The adapter lets an old decline end its payment although no lookup can prove absence. That does not excuse a
    // lookup that failed or was read only in part.
    let are_all_read = responses.iter().all(|response| {
        response.completeness == Completeness::Complete || response.completeness.is_inapplicable()
    });
    if are_all_read && are_all_declines_final(observed, query, adapter.terms.settle, now) {
        *others = AbsenceCertainty::Consistent;
    }
}

/// Gives the charges that the provider shows without an amount that of our row, and says so.
fn assume_own_amount(query: &ProviderLookUpQuery, outcome: &mut LookupOutcome) {
    let LookupOutcome::Found { observed, .. } = outcome else {
        return;
    };
    for charge in observed.iter_mut() {
        if !charge.details.lacks_amount {
            continue;
        }
        let Some(money) = &query.money else {
            *outcome = LookupOutcome::Unreachable {
                why: "the provider shows no amount, and none is known for this payment".to_owned(),
                retry_after_s: None,
            };
            return;
        };
        charge.money.amount = money.minor;
        money.currency.code().clone_into(&mut charge.money.currency);
        if charge.class.has_ever_moved_money() {
            charge.details.caveats.push(AMOUNT_NOT_CONFIRMED.to_owned());
        }
    }
}

fn add_warnings(charge: &mut ObservedCharge, limits: &ProviderLimitationWarnings) {
    if charge.class == ChargeStatusClass::Succeeded {
        charge.details.caveats.extend(limits.paid.clone());
        charge.details.refund_visibility = limits.refunds;
    }
    // Without an amount, it is not known whether all of the money went back.
    if charge.class == ChargeStatusClass::ChargedBack
        || (charge.class == ChargeStatusClass::Reversed && charge.money.refunded.is_none())
    {
        charge.details.caveats.extend(limits.returned.clone());
    }
}

fn is_own_success(charge: &ObservedCharge) -> bool {
    charge.class == ChargeStatusClass::Succeeded && !charge.is_matched_only_by_amount_and_time()
}

fn charge_or_request_time(charge: &ObservedCharge, query: &ProviderLookUpQuery) -> Option<Instant> {
    charge.created_at.or(query.window.map(|window| window.from))
}

/// The bank may still overturn a decline during `delay`, so it must not end the payment yet.
fn treat_recent_declines_as_pending(
    observed: &mut [ObservedCharge],
    query: &ProviderLookUpQuery,
    delay: Seconds,
    now: Instant,
) {
    if delay == Seconds(0) {
        return;
    }
    let has_paid = observed.iter().any(is_own_success);
    let mut mentions = Vec::new();
    for charge in observed.iter_mut() {
        if charge.class != ChargeStatusClass::Failed || charge.is_matched_only_by_amount_and_time()
        {
            continue;
        }
        let until = delay.after(charge_or_request_time(charge, query).unwrap_or(now));
        if until <= now {
            continue;
        }
        let until = until.format("%Y-%m-%d at %H:%M UTC");
        let limit = format!("declined, but the bank may still authorise it until {until}");
        // A customer who paid at the second attempt should not wait for days, so the decline only adds a warning.
        if has_paid {
            mentions.push(format!("{} was {limit}.", charge.provider_ref));
        } else {
            charge.class = ChargeStatusClass::Pending;
            let reason = &mut charge.details.declined_because;
            reason.get_or_insert_with(|| charge.raw.clone());
            charge.raw = format!("{}: {limit}", charge.raw);
        }
    }
    if let Some(paid) = observed.iter_mut().find(|charge| is_own_success(charge)) {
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
    let mut own = observed
        .iter()
        .filter(|charge| charge.has_any_id_from_query(query))
        .peekable();
    own.peek().is_some()
        && own.all(|charge| {
            charge.class == ChargeStatusClass::Failed
                && charge_or_request_time(charge, query).is_some_and(|at| settle.after(at) < now)
        })
}
