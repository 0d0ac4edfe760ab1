//! Verifies the effects of a plan against the record after the change.

use super::super::approval::request::{ResumeRequest, ResumeState};
use super::super::approval::{self, WAITING_FOR_SERVICE};
use super::super::record_facts::RecordFacts;
use super::{PlanLine, ReadBack};
use payments::evidence::{Evidence, LookupOutcome};
use payments::ids::{ProviderRef, ResumeId};
use payments::payment::PaymentStatus;
use payments::record::RecordStatus;
use payments::time::{self, Instant};

impl PlanLine {
    /// Verifies this effect against the record as it was read after the action.
    pub fn read_back(&self, after: &RecordFacts) -> ReadBack {
        let record = &after.detail.record;
        match self {
            Self::AskProvider { .. } | Self::EvidenceKept { newest: _ }
                if after.evidence.is_empty() =>
            {
                ReadBack::NotKnown("no stored look-up could be read".to_owned())
            }
            Self::AskProvider { .. } => after.evidence.first().map_or_else(
                || ReadBack::NotKnown("no look-up is stored".to_owned()),
                |latest| {
                    let message = format!(
                        "{} at {}",
                        latest.outcome.as_str(),
                        time::clock(latest.started_at)
                    );
                    match &latest.outcome {
                        LookupOutcome::Found { .. } | LookupOutcome::NotFound { .. } => {
                            ReadBack::Yes(message)
                        }
                        // The provider was asked, but the outcome is still not known.
                        LookupOutcome::Unreachable { .. } => ReadBack::NotKnown(message),
                    }
                },
            ),
            Self::EvidenceKept { newest } => {
                let now = after
                    .evidence
                    .iter()
                    .filter_map(|evidence| evidence.id)
                    .max();
                match now {
                    Some(id) if Some(id) > *newest => ReadBack::Yes(id.to_string()),
                    Some(_) | None => ReadBack::No("no newer look-up is stored".to_owned()),
                }
            }
            Self::LeaseTaken { from } => match record.attempt {
                Some(now) if now > *from => ReadBack::Yes(format!("attempt {}", now.0)),
                Some(now) => ReadBack::No(format!("attempt is still {}", now.0)),
                None => ReadBack::NotKnown("this schema has no attempt counter".to_owned()),
            },
            Self::NoCharge { provider_ref, .. } => charge_named(after, provider_ref),
            Self::PaymentEnds {
                status,
                provider_ref,
            }
            | Self::PaymentInserted {
                status,
                provider_ref,
                ..
            } => match &record.payment_status {
                Some(now) if now == status => match stored_ref(after, provider_ref) {
                    ReadBack::Yes(found) => ReadBack::Yes(format!("{now}, {found}")),
                    ReadBack::No(why) => ReadBack::No(why),
                    ReadBack::NotKnown(why) => ReadBack::NotKnown(why),
                },
                Some(now) => ReadBack::No(format!("payment is {now}")),
                None => ReadBack::NotKnown("the payment could not be read".to_owned()),
            },
            Self::Decided { newest, .. } => decided(after, *newest),
            Self::RunCommand { newest, .. } => command_ended(after, *newest),
            Self::RecordDone { code } => match (&record.status, after.detail.response_code) {
                (RecordStatus::Done, _) if code.is_none() => ReadBack::Yes("done".to_owned()),
                (RecordStatus::Done, Some(stored)) if Some(stored) == *code => {
                    ReadBack::Yes(format!("done, {stored}"))
                }
                (RecordStatus::Done, Some(stored)) => {
                    ReadBack::No(format!("done, but with response {stored}"))
                }
                (RecordStatus::Done, None) => {
                    ReadBack::NotKnown("done, but the stored response could not be read".to_owned())
                }
                (RecordStatus::Processing | RecordStatus::Unrecognised(_), _) => {
                    ReadBack::No(format!("record is {}", record.status))
                }
            },
            Self::HeldBy { holder, .. } | Self::AdvisoryHold { holder, .. } => {
                let live = record.lease.is_live(after.at);
                match &record.lease.holder {
                    Some(now) if now == holder && live => {
                        ReadBack::Yes(record.lease.until.map_or_else(String::new, |until| {
                            format!("until {}", time::clock(until))
                        }))
                    }
                    Some(now) => ReadBack::No(format!("{now} holds the lease")),
                    None => ReadBack::No("nobody holds the lease".to_owned()),
                }
            }
            Self::LeaseFree => {
                if record.lease.is_live(after.at) {
                    ReadBack::No("the lease is still held".to_owned())
                } else {
                    ReadBack::Yes("the lease is free".to_owned())
                }
            }
            Self::AdvisoryHoldEnds => match &record.lease.holder {
                Some(holder) if holder.is_person() && record.lease.is_live(after.at) => {
                    ReadBack::No(format!("{holder} still holds it"))
                }
                Some(_) | None => ReadBack::Yes("no operator holds it".to_owned()),
            },
            Self::Written {
                action,
                after: since,
                ..
            } => written(after, action, *since),
            Self::EndsUncharged => match (&record.payment_status, &record.provider_ref) {
                (Some(PaymentStatus::Failed), None) => {
                    ReadBack::Yes("payment FAILED, no charge is stored".to_owned())
                }
                (Some(PaymentStatus::Failed), Some(stored)) => {
                    ReadBack::No(format!("FAILED, but with charge {stored}"))
                }
                (Some(now), _) => ReadBack::No(format!("payment is {now}")),
                (None, _) => ReadBack::NotKnown("the payment could not be read".to_owned()),
            },
            Self::RetryRequested { newest } => {
                let made = after
                    .resumes
                    .iter()
                    .filter(|resume| Some(resume.number) > *newest);
                match made.max_by_key(|resume| resume.number) {
                    Some(resume) => ReadBack::Yes(format!(
                        "{}: {} since {}, until {}",
                        resume.number,
                        resume.state.as_str(),
                        time::clock(resume.state_at),
                        time::clock(resume.not_after)
                    )),
                    None => ReadBack::No("no new retry request is stored".to_owned()),
                }
            }
            Self::Withdrawn { resume } | Self::DecisionWithdrawn { resume } => {
                match after.resumes.iter().find(|seen| seen.number == *resume) {
                    Some(seen) if seen.state == ResumeState::Withdrawn => ReadBack::Yes(format!(
                        "{resume} withdrawn at {}",
                        time::clock(seen.state_at)
                    )),
                    Some(seen) => ReadBack::No(format!("{resume} is {}", seen.state.as_str())),
                    None => ReadBack::NotKnown(format!("{resume} is no longer listed")),
                }
            }
            Self::Asked { plan, newest } => approval::kept(plan, *newest, after),
            Self::Untouched { version } if record.version == *version => {
                ReadBack::Yes(format!("version {}", version.short()))
            }
            Self::Untouched { .. } => ReadBack::No(format!(
                "version {}: someone else changed the record",
                record.version.short()
            )),
            Self::Answered { request, state } => approval::answered(*request, *state, after),
            Self::MayAct { request, .. } => approval::act_until(*request, after),
        }
    }
}

/// Looks for the charge in the rows, or in a decision: until the service has carried that out the rows do not have the charge, and
/// some tables never do.
fn charge_named(after: &RecordFacts, charge: &ProviderRef) -> ReadBack {
    let names_it = |decision: &ResumeRequest| decision.provider_ref.as_ref() == Some(charge);
    let stores_none = after.detail.record.provider_ref.is_none();
    if after.waiting_decision().is_some_and(names_it)
        || (stores_none && after.resumes.iter().any(names_it))
    {
        return ReadBack::Yes(format!("the decision names {charge}"));
    }
    stored_ref(after, charge)
}

/// Storing the decision is all that the console promises, so the promise is kept whatever the service has done with it since.
fn decided(after: &RecordFacts, newest: Option<ResumeId>) -> ReadBack {
    let Some(decision) = after.decision_after(newest) else {
        return ReadBack::NotKnown("no new decision could be read".to_owned());
    };
    let state = if decision.state.is_open() {
        WAITING_FOR_SERVICE
    } else {
        decision.state.as_str()
    };
    ReadBack::Yes(format!("stored as {}, {state}", decision.number))
}

/// Reads from the log how the command of the decision after `newest` ended.
fn command_ended(after: &RecordFacts, newest: Option<ResumeId>) -> ReadBack {
    let Some((decision, timeline)) = after.decision_after(newest).zip(after.timeline.value())
    else {
        return ReadBack::NotKnown("the audit log could not be read".to_owned());
    };
    let entries = timeline.iter().rev();
    let last = entries
        .filter(|entry| entry.lane == "operator" && entry.at >= decision.at)
        .find_map(|entry| Some((entry.what.strip_prefix("command event ")?, entry)));
    let Some((result, entry)) = last else {
        return ReadBack::No("the command was not started".to_owned());
    };
    // The timeline puts the operator's name before the log's own text.
    let operator = format!("by {}, ", decision.operator);
    let detail = entry.detail.as_deref().unwrap_or(result);
    let detail = detail.strip_prefix(&operator).unwrap_or(detail).to_owned();
    match result {
        "done" | "not needed" => ReadBack::Yes(detail),
        "started" => ReadBack::NotKnown(
            "the command was started, but the audit log has no result for it".to_owned(),
        ),
        _ => ReadBack::No(detail),
    }
}

/// The log is part of the record's timeline where the schema has one.
fn written(after: &RecordFacts, action: &str, since: Instant) -> ReadBack {
    let outcome = format!("{action} outcome done");
    match after.timeline.value() {
        None => ReadBack::NotKnown("the audit log could not be read".to_owned()),
        Some(seen) => seen
            .iter()
            .rev()
            .find(|entry| entry.lane == "operator" && entry.what == outcome && entry.at >= since)
            .map_or_else(
                || ReadBack::NotKnown("not in the timeline; see the audit log".to_owned()),
                |entry| ReadBack::Yes(format!("in the audit log at {}", time::clock(entry.at))),
            ),
    }
}

fn stored_ref(after: &RecordFacts, wanted: &ProviderRef) -> ReadBack {
    // The service may know the charge by another of its ids.
    let is_alias = |stored: &ProviderRef| {
        let mut charges = after.evidence.iter().flat_map(Evidence::charges);
        charges.any(|charge| charge.is(stored) && charge.is(wanted))
    };
    match &after.detail.record.provider_ref {
        Some(stored) if stored == wanted || is_alias(stored) => {
            ReadBack::Yes(format!("stored charge is {stored}"))
        }
        Some(other) => ReadBack::No(format!("stored charge is {other}")),
        None => ReadBack::No("no charge is stored".to_owned()),
    }
}
