//! The recovery table: a pure function that decides the next step for a record.
//!
//! docs/reference/recovery-table.md shows the table. The first line that matches wins. A row's number names a group of
//! related cases, so the code does not test them in the order of their numbers.
//!
//! The console, the demo's recoverer and the tests all call [`next_step`].

use serde::{Deserialize, Serialize};

mod absent;
mod charge_match;
mod client_retry;
mod correcting;
mod done;
mod environment;
mod found;
mod hits;
mod not_found;
mod other_attempts;
mod overdue;
mod paid_order;
mod resending;
mod row;
mod served;

use super::evidence::reported::{self, ReportedChargeChange};
use super::time::{self, Instant, Seconds};
use crate::application::FinishViaAppInstruction;
use crate::balance::ChargeOwner;
use crate::evidence::{
    ChargeStatusClass, Evidence, LookUpCalibrationResult, LookupOutcome, ObservedCharge,
};
use crate::ids::{EvidenceId, Holder};
use crate::policy::{Policy, ProviderGuarantees};
use crate::record::{RecordDetail, RecordStatus, RecoveryPoint};
use crate::refusal::StepRefusal;
use crate::resume::{Correction, UnchargedStep};

use other_attempts::OrderCover;

pub use client_retry::ClientRetry;
pub use environment::next_step_in_environment;
pub use not_found::{NoChargeVerdict, evaluate_no_charge_proof};
pub use overdue::explain_unprovable_charge_absence;
pub use row::TableRow;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum RecoveryStep {
    /// No step is allowed. The value gives the reason and what to do instead.
    Refuse(StepRefusal),
    /// No action is needed, because our database stores the payment's outcome and the provider does not contradict it.
    NothingToDo,
    /// The payment must be looked up at the provider before a recovery step can be chosen.
    LookUpFirst {
        /// The reason why the existing lookups are not enough.
        why: String,
    },
    /// Nothing can be concluded yet. The payment has to be looked up again later.
    Wait {
        why: String,
        /// The earliest time at which another lookup is useful.
        look_again: Instant,
    },
    /// Mark the payment as paid with this existing charge. No new charge is made.
    Adopt {
        /// The provider's existing charge with which the payment is marked as paid.
        charge: ObservedCharge,
    },
    /// Mark the payment as failed, because the provider declined it.
    FinishAsFailed {
        charge: ObservedCharge,
        reason: String,
    },
    /// The payment is marked as failed and keeps its provider id, because its charge was refunded and another payment
    /// paid the order.
    FinishAsReversed { charge: ObservedCharge },
    /// Let the service retry with the same idempotency key, because there is no charge and the provider still remembers
    /// that key.
    #[serde(rename = "HandBack")]
    LetRetry,
    /// Mark the payment as not charged and keep the proof: there is no charge, and the provider key
    /// has expired, the record was never sent, or another payment has paid its order.
    FinishAsNotCharged,
    /// Correct the payment or its order with this charge. No new charge is made.
    Correct {
        correction: Correction,
        charge: ObservedCharge,
    },
}

impl FinishViaAppInstruction {
    /// Returns what the team's application has to do for a recovery step, if anything.
    pub fn for_recovery_step(detail: &RecordDetail, step: &RecoveryStep) -> Option<Self> {
        match step {
            RecoveryStep::Adopt { charge } => Self::for_recording_charge(detail, charge),
            RecoveryStep::Correct { correction, charge } if correction.marks_paid() => {
                Self::for_recording_charge(detail, charge)
            }
            RecoveryStep::Correct { .. }
            | RecoveryStep::FinishAsFailed { .. }
            | RecoveryStep::FinishAsReversed { .. }
            | RecoveryStep::FinishAsNotCharged => Self::for_failing_payment(detail),
            RecoveryStep::LetRetry
            | RecoveryStep::LookUpFirst { .. }
            | RecoveryStep::Wait { .. }
            | RecoveryStep::NothingToDo
            | RecoveryStep::Refuse(_) => None,
        }
    }
}

impl RecoveryStep {
    /// Whether the step records a charge as the payment of its order.
    pub fn marks_paid(&self) -> bool {
        matches!(self, Self::Adopt { .. })
            || matches!(self, Self::Correct { correction, .. } if correction.marks_paid())
    }
}

/// A recovery step, and the row of the recovery table that chose it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Decision {
    pub row: TableRow,
    pub step: RecoveryStep,
    /// The correction that the step would be if corrections were turned on. The step is then a refusal.
    pub withheld: Option<Correction>,
}

impl Decision {
    fn new(row: TableRow, step: RecoveryStep) -> Self {
        Self {
            row,
            step,
            withheld: None,
        }
    }

    fn refuse(row: TableRow, why: impl Into<String>, way_out: impl Into<String>) -> Self {
        Self::new(row, RecoveryStep::Refuse(StepRefusal::new(why, way_out)))
    }

    fn wait(row: TableRow, why: impl Into<String>, look_again: Instant) -> Self {
        Self::new(
            row,
            RecoveryStep::Wait {
                why: why.into(),
                look_again,
            },
        )
    }
}

const MANUAL_RECONCILIATION_ADVICE: &str =
    "Escalate the record: someone has to compare our database with the provider's data.";
const ESCALATION_ADVICE: &str = "Escalate the record and describe what you found.";
/// The seconds to wait before asking an unreachable provider again, unless it sets its own delay.
const PROVIDER_RETRY_DELAY_SECONDS: u64 = 30;

/// Decides the next step for a record, for `caller`, at `now` by the database's clock.
///
/// `evidence` and `reported` may come in any order. What is not known never leads to a change.
pub fn next_step(
    detail: &RecordDetail,
    evidence: &[Evidence],
    reported: &[ReportedChargeChange],
    caller: &Holder,
    policy: &Policy,
    guarantees: &ProviderGuarantees,
    now: Instant,
) -> Decision {
    let evidence = reported::apply_webhook_and_settlement_changes(evidence, reported);
    let case = RecoveryInputs {
        detail,
        evidence: &other_attempts::set_aside(detail, &evidence),
        cover: OrderCover::of(detail, &evidence),
        proof: Proof::Required,
        policy,
        guarantees,
        now,
    };
    case.decide(caller)
}

/// Returns what [`next_step`] will decide if further lookups confirm an empty one, so that nobody waits for a proof
/// that leads nowhere. No change can rest on this, because a plan needs [`lookups_proving_no_charge`].
pub fn step_once_proven(
    detail: &RecordDetail,
    evidence: &[Evidence],
    caller: &Holder,
    policy: &Policy,
    guarantees: &ProviderGuarantees,
    now: Instant,
) -> Decision {
    let case = RecoveryInputs {
        detail,
        evidence: &other_attempts::set_aside(detail, evidence),
        cover: OrderCover::of(detail, evidence),
        proof: Proof::Assumed,
        policy,
        guarantees,
        now,
    };
    case.decide(caller)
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
    let mut detail = detail.clone();
    detail.terms.uncharged.requested = Some(UnchargedStep::NotCharged);
    OrderCover::of(&detail, lookups) == OrderCover::Full
        && detail.record.provider_ref.is_none()
        && lookup.disputed.is_none()
        && detail.record.recovery_point != Some(RecoveryPoint::Charged)
        && lookup.started_at > policy.skew.after(guarantees.settle.after(last_attempt))
        && other_attempts::set_aside(&detail, lookups)
            .iter()
            .all(not_found::is_strongly_consistent_not_found)
}

/// The ids of two stored provider lookups that together prove that a payment has no charge.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct NoChargeProof {
    pub first: EvidenceId,
    pub latest: EvidenceId,
}

/// Returns the proof that nothing was charged, or `None` while nothing is proven or its lookups are not stored.
pub fn lookups_proving_no_charge(
    detail: &RecordDetail,
    evidence: &[Evidence],
    policy: &Policy,
    guarantees: &ProviderGuarantees,
    now: Instant,
) -> Option<NoChargeProof> {
    let lookups = other_attempts::set_aside(detail, evidence);
    let last_attempt = detail.latest_possible_charge_request_time(policy)?;
    match evaluate_no_charge_proof(&lookups, last_attempt, policy, guarantees, now) {
        NoChargeVerdict::Proven { first, latest } => Some(NoChargeProof {
            first: first.id?,
            latest: latest.id?,
        }),
        NoChargeVerdict::NotYet { .. } => None,
    }
}

/// Returns a refusal if the provider lookup's test search for known paid payments (its calibration) failed, because an
/// empty response then proves nothing. Waiting would not change that.
fn refuse_if_calibration_failed(row: TableRow, latest: &Evidence, seen: &str) -> Option<Decision> {
    let LookUpCalibrationResult::Failed { why } = latest.provider_calibration_result()? else {
        return None;
    };
    Some(Decision::refuse(
        row,
        format!(
            "{seen}, but that proves nothing because the check of the provider's settings failed."
        ),
        why,
    ))
}

/// The inputs from which the next recovery step of one payment is decided.
struct RecoveryInputs<'a> {
    detail: &'a RecordDetail,
    evidence: &'a [Evidence],
    cover: OrderCover,
    proof: Proof,
    policy: &'a Policy,
    guarantees: &'a ProviderGuarantees,
    now: Instant,
}

/// Whether a step that rests on finding no charge has to wait for its two lookups.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Proof {
    Required,
    Assumed,
}

impl<'a> RecoveryInputs<'a> {
    fn decide(&self, caller: &Holder) -> Decision {
        if let Some(refusal) = self.refuse_if_leased_to_another(caller) {
            return Decision::new(TableRow::Leased, RecoveryStep::Refuse(refusal));
        }
        let decision = match &self.detail.record.status {
            RecordStatus::Done => self.decide_when_done(),
            RecordStatus::Processing => self.decide_by_latest_lookup(),
            RecordStatus::Unrecognised(word) => {
                let why =
                    format!("The record has a status that unstuck does not recognise: {word}.");
                return Decision::refuse(TableRow::Leased, why, ESCALATION_ADVICE);
            }
        };
        let served =
            self.refuse_if_database_rows_conflict(self.refuse_change_without_row(decision));
        let allowed = self.check_resend(self.withhold_correction(served));
        self.wait_if_worker_may_write(allowed)
    }

    /// Decides rows 4 to 18, which all rest on the latest lookup.
    fn decide_by_latest_lookup(&self) -> Decision {
        let latest = match self.latest_usable_lookup() {
            Ok(latest) => latest,
            Err(why) => {
                return Decision::new(TableRow::NoFreshLookup, RecoveryStep::LookUpFirst { why });
            }
        };
        let decision = match &latest.outcome {
            LookupOutcome::Unreachable { why, retry_after_s } => {
                let pause = Seconds(retry_after_s.unwrap_or(PROVIDER_RETRY_DELAY_SECONDS).max(1));
                let why = format!(
                    "The provider gave no usable response ({why}), so the outcome is still not \
                     known."
                );
                Decision::wait(
                    TableRow::ProviderUnreachable,
                    why,
                    pause.after(latest.started_at),
                )
            }
            LookupOutcome::Found {
                unanswered, others, ..
            } => {
                // This builds the purchase and judges it.
                let purchase = hits::OperationBalance::new(self.detail, latest, self.now);
                found::LookupWithCharges {
                    case: self,
                    purchase: &purchase,
                    hits: &purchase.hits(),
                    unanswered: unanswered.as_deref(),
                    others: *others,
                    latest,
                }
                .decide_recovery_step()
            }
            LookupOutcome::NotFound { .. } => self.decide_when_no_charge(latest),
        };
        self.refuse_if_wait_is_overdue(decision, latest)
    }

    fn refuse_if_leased_to_another(&self, caller: &Holder) -> Option<StepRefusal> {
        let lease = &self.detail.record.lease;
        if !lease.is_live(self.now) || lease.holder.as_ref() == Some(caller) {
            return None;
        }
        let until = lease.until.map_or_else(
            || "an unknown time".to_owned(),
            |until| time::format_time_dated_unless_today(until, self.now),
        );
        let holder = lease
            .holder
            .as_ref()
            .map_or("another worker", Holder::as_str);
        Some(StepRefusal::new(
            format!("{holder} holds the lease until {until} and may be working on this payment."),
            format!("Wait until {until}, then check again."),
        ))
    }

    /// Replaces a recovery step that would mark the payment as paid or failed with a wait, as long as one of the
    /// service's workers may still be running and could overwrite the result.
    fn wait_if_worker_may_write(&self, decision: Decision) -> Decision {
        let ends = matches!(
            decision.step,
            RecoveryStep::Adopt { .. }
                | RecoveryStep::FinishAsFailed { .. }
                | RecoveryStep::FinishAsReversed { .. }
                | RecoveryStep::FinishAsNotCharged
                | RecoveryStep::Correct { .. }
        );
        match self.detail.latest_time_worker_may_overwrite() {
            Some(gone) if ends && self.now <= gone => {
                let why = format!(
                    "A worker may still be running until {} and could overwrite a resume.",
                    time::format_time_dated_unless_today(gone, self.now)
                );
                Decision::wait(TableRow::Leased, why, gone)
            }
            Some(_) | None => decision,
        }
    }

    /// Returns every charge of every provider lookup with the time it was seen, newest first. Lookups that an
    /// operator has disputed are included only if `disputed` is set.
    fn observed_charges_newest_first(&self, disputed: bool) -> Vec<(&'a ObservedCharge, Instant)> {
        let mut look_ups: Vec<&'a Evidence> = self
            .evidence
            .iter()
            .filter(|evidence| disputed || evidence.disputed.is_none())
            .collect();
        look_ups.sort_by_key(|evidence| std::cmp::Reverse((evidence.started_at, evidence.id)));
        let reported = |evidence: &'a Evidence| {
            evidence
                .charges()
                .iter()
                .map(|hit| (hit, evidence.started_at))
        };
        look_ups.into_iter().flat_map(reported).collect()
    }

    /// Describes a charge that an earlier provider lookup found and the latest one lacks, which means that one of the
    /// two is wrong. A missing declined charge counts only if the latest lookup found nothing, and a lookup that was
    /// marked as disputed does not prevent marking the payment as paid.
    fn describe_charge_no_longer_found(
        &self,
        latest: &[&ObservedCharge],
        adopts: bool,
    ) -> Option<String> {
        let concerns_us = |hit: &ObservedCharge| match hit.determine_charge_owner(self.detail) {
            ChargeOwner::ThisPayment | ChargeOwner::ThisOrder | ChargeOwner::Contested { .. } => {
                true
            }
            // A charge without ids is not listed once a charge with our ids is found.
            ChargeOwner::Unnamed => latest.is_empty(),
            ChargeOwner::Another { .. } => false,
        };
        let (gone, at) = self
            .observed_charges_newest_first(!adopts)
            .into_iter()
            .find(|(hit, _)| {
                (latest.is_empty() || hit.class != ChargeStatusClass::Failed)
                    && !latest.iter().any(|seen| seen.is_same_charge(hit))
                    && concerns_us(hit)
            })?;
        let (name, class, money, at) = (
            &gone.provider_ref,
            gone.class,
            gone.money(),
            time::format_time_dated_unless_today(at, self.now),
        );
        Some(format!(
            "The lookup at {at} found {name} ({class}, {money}), but the latest lookup \
             does not show it."
        ))
    }

    /// Returns the latest provider lookup, or the reason why it cannot be used.
    fn latest_usable_lookup(&self) -> Result<&Evidence, String> {
        let latest = self
            .evidence
            .iter()
            .max_by_key(|evidence| (evidence.started_at, evidence.id));
        let latest = latest.ok_or("No lookup has been made.")?;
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
        if self
            .detail
            .last_attempt_at
            .is_some_and(|attempt| attempt > latest.started_at)
        {
            return Err("The provider was called again after the last lookup.".to_owned());
        }
        Ok(latest)
    }
}
