//! A case as the table reads it, and the conditions that depend only on its lease and the age of its lookups.

use std::borrow::Cow;
use std::cmp::Reverse;

use super::not_found::{NoChargeVerdict, evaluate_no_charge_proof};
use super::other_attempts::{self, OrderCover};
use super::stated::Stated;
use super::{Case, RecoveryStep, Wait, escalate};
use crate::balance::ChargeOwner;
use crate::evidence::{
    ChargeStatusClass, Evidence, LookUpCalibrationResult, LookupOutcome, ObservedCharge,
};
use crate::ids::Holder;
use crate::policy::{Policy, ProviderGuarantees};
use crate::record::{RecordDetail, RecordStatus};
use crate::refusal::StepRefusal;
use crate::resume::{Correction, NamedStep};
use crate::time::{self, Instant, Seconds};

/// The pause before an unreachable provider is asked again, unless it names its own.
pub(super) const PROVIDER_RETRY_DELAY: Seconds = Seconds(30);

pub(super) struct Facts<'a> {
    pub detail: &'a RecordDetail,
    /// The lookups, without the charges that the requested step sets aside.
    pub lookups: Cow<'a, [Evidence]>,
    pub requested: Option<NamedStep>,
    pub stated: Option<Stated<'a>>,
    pub cover: OrderCover,
    pub proof: Proof,
    caller: &'a Holder,
    pub policy: &'a Policy,
    pub guarantees: ProviderGuarantees,
    pub now: Instant,
}

/// Whether a step that rests on finding no charge has to wait for its two lookups.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Proof {
    Required,
    Assumed,
}

pub(super) struct Sighting<'a> {
    pub charge: &'a ObservedCharge,
    pub lookup: &'a Evidence,
}

impl<'a> Facts<'a> {
    pub fn new(case: Case<'a>, lookups: &'a [Evidence], proof: Proof) -> Self {
        let stated = Stated::of(case);
        let uncharged = match case.requested {
            Some(NamedStep::Uncharged(step)) if stated.is_none() => Some(step),
            Some(NamedStep::Uncharged(_) | NamedStep::Resend) | None => None,
        };
        Self {
            detail: case.detail,
            lookups: match uncharged {
                Some(step) => other_attempts::set_aside(case.detail, lookups, step),
                None => Cow::Borrowed(lookups),
            },
            requested: case.requested,
            stated,
            cover: OrderCover::of(case.detail, lookups),
            proof,
            caller: case.caller,
            policy: case.policy,
            guarantees: case.guarantees,
            now: case.now,
        }
    }

    pub fn format_time(&self, time: Instant) -> String {
        time::format_time_dated_unless_today(time, self.now)
    }

    pub fn lease_of_another(&self) -> Option<StepRefusal> {
        let lease = &self.detail.record.lease;
        if !lease.is_live(self.now) || lease.holder.as_ref() == Some(self.caller) {
            return None;
        }
        let until = self.format_time(lease.until?);
        let holder = lease
            .holder
            .as_ref()
            .map_or("another worker", Holder::as_str);
        Some(StepRefusal::new(
            format!("{holder} holds the lease until {until} and may be working on this payment."),
            format!("Wait until {until}, then check again."),
        ))
    }

    pub fn unrecognised_status(&self) -> Option<StepRefusal> {
        let RecordStatus::Unrecognised(word) = &self.detail.record.status else {
            return None;
        };
        let why = format!("The record has a status that unstuck does not recognise: {word}.");
        if self.detail.record.is_lost() {
            return Some(escalate(why));
        }
        let status = word.trim_matches('"');
        let way_out = format!(
            "If it means that the request has not finished, add it to the mapping of idempotency_keys, as in \
             in_progress = [{status:?}]. Otherwise escalate the record."
        );
        Some(StepRefusal::new(why, way_out))
    }

    /// A row with only a date counts as changed at that day's end. The waiting order of a paid row counts from its
    /// charge instead, as it does in the balance.
    pub fn late_worker_before(&self, step: &RecoveryStep) -> Option<Wait> {
        if let RecoveryStep::Correct { correction, charge } = step
            && *correction == Correction::WaitingOrder
            && self.detail.mapping.changes_by_day
            && let Some(paid_at) = charge.made_at()
        {
            return self.wait_for_worker(self.detail.worker_gone_after(paid_at)?);
        }
        self.late_worker()
    }

    pub fn late_worker(&self) -> Option<Wait> {
        self.wait_for_worker(self.detail.latest_time_worker_may_overwrite()?)
    }

    fn wait_for_worker(&self, gone_at: Instant) -> Option<Wait> {
        if self.now > gone_at || self.detail.is_failed_on_statement() {
            return None;
        }
        let until = self.format_time(gone_at);
        Some(Wait {
            why: format!(
                "A worker may still be running until {until} and could overwrite a resume."
            ),
            look_again: gone_at,
        })
    }

    /// Returns the latest lookup, or the reason why it cannot be used.
    pub fn usable_lookup(&self) -> Result<&Evidence, String> {
        let latest = Evidence::newest(self.lookups.iter()).ok_or("No lookup has been made.")?;
        if let Some(why) = latest.describe_operator_objection() {
            return Err(why);
        }
        let age = time::age(latest.started_at, self.now);
        if age > self.policy.evidence_freshness {
            return Err(format!(
                "The last lookup is {} old, and the limit is {}.",
                time::format_duration(age),
                time::format_duration(self.policy.evidence_freshness)
            ));
        }
        if time::time_until(latest.started_at, self.now) > self.policy.skew {
            return Err("The time of the last lookup is in the future.".to_owned());
        }
        if self.detail.last_attempt_at > Some(latest.started_at) {
            return Err("The provider was called again after the last lookup.".to_owned());
        }
        Ok(latest)
    }

    pub fn last_possible_attempt(&self) -> Option<Instant> {
        self.detail.latest_possible_charge_request_time(self.policy)
    }

    /// Returns the time after which a lookup shows the charge of a request that was sent at `sent_at`.
    pub fn visible_at(&self, sent_at: Instant) -> Instant {
        self.policy
            .skew
            .after(self.guarantees.settle.after(sent_at))
    }

    pub fn no_charge_since(&self, last_attempt: Instant) -> NoChargeVerdict<'_> {
        evaluate_no_charge_proof(
            &self.lookups,
            last_attempt,
            self.policy,
            &self.guarantees,
            self.now,
        )
    }

    /// Returns every charge of every lookup, the newest lookup first.
    pub fn sightings(&self) -> impl Iterator<Item = Sighting<'_>> {
        let mut lookups: Vec<&Evidence> = self.lookups.iter().collect();
        lookups.sort_by_key(|lookup| Reverse((lookup.started_at, lookup.id)));
        lookups.into_iter().flat_map(|lookup| {
            let charges = lookup.charges().iter();
            charges.map(move |charge| Sighting { charge, lookup })
        })
    }

    /// Describes a charge that an earlier lookup found and that is not among those `shown` now. One of the two lookups
    /// is then wrong.
    pub fn describe_vanished(
        &self,
        sighting: &Sighting<'_>,
        shown: &[&ObservedCharge],
    ) -> Option<String> {
        let charge = sighting.charge;
        if shown.iter().any(|other| other.is_same_charge(charge)) {
            return None;
        }
        let owner = charge.determine_charge_owner(self.detail);
        if matches!(owner, ChargeOwner::Another { .. }) {
            return None;
        }
        // Once a lookup has a charge with our ids, it need not list declines and charges without ids.
        let is_minor = charge.class == ChargeStatusClass::Failed || owner == ChargeOwner::Unnamed;
        if is_minor && !shown.is_empty() {
            return None;
        }
        Some(format!(
            "The lookup at {} found {} ({}, {}), but the latest lookup does not show it.",
            self.format_time(sighting.lookup.started_at),
            charge.provider_ref,
            charge.class,
            charge.money()
        ))
    }
}

pub(super) fn unreachable_provider(lookup: &Evidence) -> Option<Wait> {
    let LookupOutcome::Unreachable { why, retry_after_s } = &lookup.outcome else {
        return None;
    };
    if lookup.had_nothing_to_ask() {
        return None;
    }
    let pause = retry_after_s.map_or(PROVIDER_RETRY_DELAY, |seconds| Seconds(seconds.max(1)));
    Some(Wait {
        why: format!(
            "The provider gave no usable response ({why}), so the outcome is still not known."
        ),
        look_again: pause.after(lookup.started_at),
    })
}

/// Refuses to conclude anything from what was `seen` if the provider does not even find payments that are known to be
/// paid. Waiting would not change that.
pub(super) fn failed_calibration(lookup: &Evidence, seen: &str) -> Option<StepRefusal> {
    let LookUpCalibrationResult::Failed { why: fix } = lookup.provider_calibration_result()? else {
        return None;
    };
    let why = format!(
        "{seen}, but that proves nothing because the check of the provider's settings failed."
    );
    Some(StepRefusal::new(why, fix))
}
