//! The result of a retry request: what the recoverer was asked to do, beside the current state of
//! the record.
//!
//! The recoverer's own report is not trusted. The result is verified against the record and the
//! provider.

use crate::approval::request::ResumeRequest;
use crate::plan_line::{PlanEffectVerification, PlanLine};
use crate::record_history::RecordWithHistory;
use payments::balance::ChargeOwner;
use payments::evidence::{ChargeStatusClass, Evidence, LookupOutcome, ObservedCharge};
use payments::payment::PaymentStatus;
use payments::record::RecordStatus;
use payments::time;

/// One expected effect of an action, and whether the idempotency record confirms it afterwards.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EffectVerification {
    pub asked: String,
    pub reported: PlanEffectVerification,
}

/// Checks each expected effect of a retry request against the idempotency record as it was read after the retry.
pub fn verify_retry_result(
    resume: &ResumeRequest,
    after: &RecordWithHistory,
) -> Vec<EffectVerification> {
    let key = after
        .detail
        .provider_key
        .as_ref()
        .map_or_else(|| "the same key".to_owned(), |key| format!("key {key}"));
    let line =
        |asked: String, reported: PlanEffectVerification| EffectVerification { asked, reported };
    let from = resume.attempt;
    // Only a worker that took the retry raises the attempt, and only where the schema counts one.
    let counts_attempt = resume.worker.is_some() && after.detail.record.attempt.is_some();
    let lease = counts_attempt.then(|| {
        line(
            format!(
                "recoverer takes the lease (attempt {} -> {})",
                from.0,
                from.0.saturating_add(1)
            ),
            PlanLine::LeaseTaken { from }.verify_effect(after),
        )
    });
    let outcome = [
        line(
            format!("at most ONE charge, with {key}"),
            verify_charge_count(resume, after),
        ),
        line(
            "the payment gets the provider's outcome".to_owned(),
            verify_payment_status_is_final(after),
        ),
        line(
            "record done: retries stop getting 409".to_owned(),
            verify_idempotency_record_done(after),
        ),
    ];
    lease.into_iter().chain(outcome).collect()
}

/// Verifies the number of charges, which needs a provider lookup made after the retry ended.
fn verify_charge_count(
    resume: &ResumeRequest,
    after: &RecordWithHistory,
) -> PlanEffectVerification {
    let record = &after.detail.record;
    let stored = record.provider_ref.as_ref();
    let latest = after
        .evidence
        .iter()
        .max_by_key(|evidence| (evidence.started_at, evidence.id));
    let Some(latest) = latest.filter(|evidence| evidence.started_at > resume.state_at) else {
        let stored = stored.map_or_else(
            || "no charge is stored".to_owned(),
            |one| format!("{one} is stored"),
        );
        return PlanEffectVerification::NotKnown(format!(
            "{stored}; look the payment up to count its charges"
        ));
    };
    let at = time::format_time_dated_unless_today(latest.started_at, after.at);
    match charges_that_moved_money(latest, after).as_deref() {
        None => PlanEffectVerification::NotKnown(format!("the lookup at {at} was not conclusive")),
        Some([]) if record.payment_status == Some(PaymentStatus::Succeeded) => {
            PlanEffectVerification::No(format!(
                "our database says SUCCEEDED, but the provider showed no charge at {at}"
            ))
        }
        Some([]) => PlanEffectVerification::Yes(format!("no charge moved money (lookup at {at})")),
        Some([one]) if stored.is_some_and(|stored| one.is_known_by_id(stored)) => {
            PlanEffectVerification::Yes(format!(
                "one charge: {}, {} (lookup at {at})",
                one.provider_ref,
                one.money()
            ))
        }
        Some([one]) => PlanEffectVerification::No(format!(
            "the lookup at {at} found {}, which is not the stored charge",
            one.provider_ref
        )),
        Some([first, second, ..]) => PlanEffectVerification::No(format!(
            "more than one charge: {} and {}",
            first.provider_ref, second.provider_ref
        )),
    }
}

/// Returns the charges of this payment or its order that have ever taken money from the customer. Returns `None` if the
/// provider lookup is not conclusive.
fn charges_that_moved_money<'e>(
    evidence: &'e Evidence,
    after: &RecordWithHistory,
) -> Option<Vec<&'e ObservedCharge>> {
    match &evidence.outcome {
        LookupOutcome::Found {
            observed,
            unanswered: None,
            ..
        } => {
            let ours = |hit: &&ObservedCharge| {
                !matches!(
                    hit.determine_charge_owner(&after.detail),
                    ChargeOwner::Another { .. }
                )
            };
            let all: Vec<&ObservedCharge> = observed.iter().filter(ours).collect();
            // A charge that is not final makes the lookup inconclusive.
            let open = |hit: &&&ObservedCharge| {
                matches!(
                    hit.class,
                    ChargeStatusClass::Pending
                        | ChargeStatusClass::Open
                        | ChargeStatusClass::Settled
                        | ChargeStatusClass::Unrecognised
                )
            };
            if all.iter().any(|hit| open(&hit)) {
                return None;
            }
            Some(
                all.into_iter()
                    .filter(|hit| hit.class.has_ever_moved_money())
                    .collect(),
            )
        }
        // If part of the lookup failed, there may be more charges.
        LookupOutcome::Found { .. }
        | LookupOutcome::NotFound { .. }
        | LookupOutcome::Unreachable { .. } => None,
    }
}

fn verify_payment_status_is_final(after: &RecordWithHistory) -> PlanEffectVerification {
    let record = &after.detail.record;
    let money = record
        .money
        .as_ref()
        .map_or_else(String::new, |money| format!(", {money}"));
    match (&record.payment_status, &record.provider_ref) {
        (Some(PaymentStatus::Succeeded), Some(stored)) => {
            PlanEffectVerification::Yes(format!("payment SUCCEEDED{money}, charge {stored}"))
        }
        (Some(PaymentStatus::Succeeded), None) => {
            PlanEffectVerification::No("payment SUCCEEDED, but no charge is stored".to_owned())
        }
        (Some(PaymentStatus::Failed), _) => {
            PlanEffectVerification::Yes(format!("payment FAILED{money}"))
        }
        (Some(PaymentStatus::Unknown), _) => {
            PlanEffectVerification::NotKnown("payment is UNKNOWN".to_owned())
        }
        (Some(other), _) => PlanEffectVerification::No(format!("payment is {other}")),
        (None, _) => PlanEffectVerification::NotKnown("the payment could not be read".to_owned()),
    }
}

fn verify_idempotency_record_done(after: &RecordWithHistory) -> PlanEffectVerification {
    match (&after.detail.record.status, after.detail.response_code) {
        (RecordStatus::Done, Some(code)) => {
            PlanEffectVerification::Yes(format!("done, stored response {code}"))
        }
        (RecordStatus::Done, None) => PlanEffectVerification::NotKnown(
            "done, but the stored response could not be read".to_owned(),
        ),
        (other @ (RecordStatus::Processing | RecordStatus::Unrecognised(_)), _) => {
            PlanEffectVerification::No(format!("record is {other}"))
        }
    }
}
