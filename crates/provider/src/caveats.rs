//! Applies what an adapter says about its provider's limits to the outcome of a look-up.

use payments::evidence::{Absence, Class, LookupOutcome, Observed, RefundVisibility};
use payments::query::Query;
use payments::time::{Instant, Seconds};

use super::adapter::Adapter;
use super::ask::Completeness;
use super::conclude::Part;

/// `[limits]` of an adapter.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Caveats {
    /// A sentence that is shown with every successful charge.
    pub paid: Option<String>,
    /// A sentence that is shown with a refund or chargeback whose amount was not read.
    pub returned: Option<String>,
    /// A sentence that is shown when nothing is found.
    pub not_found: Option<String>,
    /// A sentence that says which unpaid checkouts the provider does not show.
    pub unknown_id: Option<String>,
    pub refunds: RefundVisibility,
}

pub fn apply(
    adapter: &Adapter,
    query: &Query,
    responses: &[Part<'_>],
    mut outcome: LookupOutcome,
    now: Instant,
) -> LookupOutcome {
    match &mut outcome {
        LookupOutcome::Found {
            observed, others, ..
        } => {
            let is_paid = |hit: &&mut Observed| hit.class == Class::Succeeded;
            for hit in observed.iter_mut().filter(is_paid) {
                hit.details.caveats.extend(adapter.caveats.paid.clone());
                hit.details.refund_visibility = adapter.caveats.refunds;
            }
            for hit in observed.iter_mut().filter(|hit| lacks_returned_amount(hit)) {
                hit.details.caveats.extend(adapter.caveats.returned.clone());
            }
            let Some(delay) = adapter.decline_final_after else {
                return outcome;
            };
            reopen_recent_declines(observed, query, delay, now);
            let is_read = |(_, part): &Part<'_>| {
                matches!(
                    part.rest,
                    Completeness::Complete
                        | Completeness::NotAsked(_)
                        | Completeness::Unsupported(_)
                )
            };
            if responses.iter().all(is_read)
                && has_ended(observed, query, adapter.terms.settle, now)
            {
                *others = Absence::Consistent;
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

fn lacks_returned_amount(hit: &Observed) -> bool {
    hit.class == Class::ChargedBack
        || (hit.class == Class::Reversed && hit.money.refunded.is_none())
}

/// The time of a charge, or of our request where the provider gives none.
fn made_at(hit: &Observed, query: &Query) -> Option<Instant> {
    hit.created_at.or(query.window.map(|window| window.from))
}

/// A decline that the bank may still overturn is pending. Beside a successful charge it is only
/// mentioned, so that a customer who paid at the second attempt does not wait for days.
fn reopen_recent_declines(observed: &mut [Observed], query: &Query, delay: Seconds, now: Instant) {
    if delay == Seconds(0) {
        return;
    }
    let is_paid = |hit: &Observed| hit.class == Class::Succeeded && !hit.is_unattributed();
    let has_paid = observed.iter().any(is_paid);
    let mut mentions = Vec::new();
    for hit in observed.iter_mut() {
        let until = delay.after(made_at(hit, query).unwrap_or(now));
        if hit.class != Class::Failed || hit.is_unattributed() || until <= now {
            continue;
        }
        let until = until.format("%Y-%m-%d at %H:%M UTC");
        let limit = format!("declined, but the bank may still authorise it until {until}");
        if has_paid {
            mentions.push(format!("{} was {limit}.", hit.provider_ref));
        } else {
            hit.class = Class::Pending;
            hit.raw = format!("{}: {limit}", hit.raw);
        }
    }
    if let Some(paid) = observed.iter_mut().find(|hit| is_paid(hit)) {
        paid.details.caveats.extend(mentions);
    }
}

/// Whether all of the payment's own charges were declined so long ago that a search would show a later one.
fn has_ended(observed: &[Observed], query: &Query, settle: Seconds, now: Instant) -> bool {
    let is_over = |hit: &Observed| {
        hit.class == Class::Failed && made_at(hit, query).is_some_and(|at| settle.after(at) < now)
    };
    let own = || observed.iter().filter(|hit| hit.has_own_id_of(query));
    own().next().is_some() && own().all(is_over)
}
