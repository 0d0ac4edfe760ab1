//! The result of a retry request: what the recoverer was asked to do, beside the current state of
//! the record.
//!
//! The recoverer's own report is not trusted. The result is verified against the record and the
//! provider.

use super::super::approval::request::ResumeRequest;
use super::super::plan_line::{PlanLine, ReadBack};
use super::super::record_facts::RecordFacts;
use payments::evidence::{ChargeOwner, Class, Evidence, LookupOutcome, Observed};
use payments::payment::PaymentStatus;
use payments::record::RecordStatus;
use payments::time;

/// One expected effect, and whether the record confirms it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Line {
    pub asked: String,
    pub reported: ReadBack,
}

/// Compares the expected effects of a retry request with the record as it was read afterwards.
pub fn retry_result(resume: &ResumeRequest, after: &RecordFacts) -> Vec<Line> {
    let key = after
        .detail
        .provider_key
        .as_ref()
        .map_or_else(|| "the same key".to_owned(), |key| format!("key {key}"));
    let line = |asked: String, reported: ReadBack| Line { asked, reported };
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
            PlanLine::LeaseTaken { from }.read_back(after),
        )
    });
    let outcome = [
        line(
            format!("at most ONE charge, with {key}"),
            charges(resume, after),
        ),
        line(
            "the payment gets the provider's outcome".to_owned(),
            payment(after),
        ),
        line(
            "record done: retries stop getting 409".to_owned(),
            done(after),
        ),
    ];
    lease.into_iter().chain(outcome).collect()
}

/// Verifies the number of charges, which needs a look-up made after the retry ended.
fn charges(resume: &ResumeRequest, after: &RecordFacts) -> ReadBack {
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
        return ReadBack::NotKnown(format!(
            "{stored}; look the payment up to count its charges"
        ));
    };
    let at = time::dated(latest.started_at, after.at);
    match moved(latest, after).as_deref() {
        None => ReadBack::NotKnown(format!("the look-up at {at} was not conclusive")),
        Some([]) if record.payment_status == Some(PaymentStatus::Succeeded) => ReadBack::No(
            format!("our database says SUCCEEDED, but the provider showed no charge at {at}"),
        ),
        Some([]) => ReadBack::Yes(format!("no charge moved money (look-up at {at})")),
        Some([one]) if stored.is_some_and(|stored| one.is(stored)) => ReadBack::Yes(format!(
            "one charge: {}, {} (look-up at {at})",
            one.provider_ref,
            one.money()
        )),
        Some([one]) => ReadBack::No(format!(
            "the look-up at {at} found {}, which is not the stored charge",
            one.provider_ref
        )),
        Some([first, second, ..]) => ReadBack::No(format!(
            "more than one charge: {} and {}",
            first.provider_ref, second.provider_ref
        )),
    }
}

/// Returns the charges of this record or its order that moved money. `None` if the look-up is not
/// conclusive.
fn moved<'e>(evidence: &'e Evidence, after: &RecordFacts) -> Option<Vec<&'e Observed>> {
    match &evidence.outcome {
        LookupOutcome::Found {
            observed,
            unanswered: None,
            ..
        } => {
            let ours =
                |hit: &&Observed| !matches!(hit.owner(&after.detail), ChargeOwner::Another { .. });
            let all: Vec<&Observed> = observed.iter().filter(ours).collect();
            // A charge that is not final makes the look-up inconclusive.
            let open = |hit: &&&Observed| {
                matches!(
                    hit.class,
                    Class::Pending | Class::Open | Class::Unrecognised
                )
            };
            if all.iter().any(|hit| open(&hit)) {
                return None;
            }
            Some(
                all.into_iter()
                    .filter(|hit| hit.class.moved_money())
                    .collect(),
            )
        }
        // If part of the look-up failed, there may be more charges.
        LookupOutcome::Found { .. }
        | LookupOutcome::NotFound { .. }
        | LookupOutcome::Unreachable { .. } => None,
    }
}

fn payment(after: &RecordFacts) -> ReadBack {
    let record = &after.detail.record;
    let money = record
        .money
        .as_ref()
        .map_or_else(String::new, |money| format!(", {money}"));
    match (&record.payment_status, &record.provider_ref) {
        (Some(PaymentStatus::Succeeded), Some(stored)) => {
            ReadBack::Yes(format!("payment SUCCEEDED{money}, charge {stored}"))
        }
        (Some(PaymentStatus::Succeeded), None) => {
            ReadBack::No("payment SUCCEEDED, but no charge is stored".to_owned())
        }
        (Some(PaymentStatus::Failed), _) => ReadBack::Yes(format!("payment FAILED{money}")),
        (Some(PaymentStatus::Unknown), _) => ReadBack::NotKnown("payment is UNKNOWN".to_owned()),
        (Some(other), _) => ReadBack::No(format!("payment is {other}")),
        (None, _) => ReadBack::NotKnown("the payment could not be read".to_owned()),
    }
}

fn done(after: &RecordFacts) -> ReadBack {
    match (&after.detail.record.status, after.detail.response_code) {
        (RecordStatus::Done, Some(code)) => ReadBack::Yes(format!("done, stored response {code}")),
        (RecordStatus::Done, None) => {
            ReadBack::NotKnown("done, but the stored response could not be read".to_owned())
        }
        (other @ (RecordStatus::Processing | RecordStatus::Unrecognised(_)), _) => {
            ReadBack::No(format!("record is {other}"))
        }
    }
}
