//! Verifies the effects of a plan against the record after the change.

use super::super::approval::request::{ResumeRequest, ResumeState};
use super::super::approval::{self, WAITING_FOR_SERVICE};
use super::super::record_facts::RecordFacts;
use super::{PlanLine, ReadBack, order};
use payments::evidence::{Evidence, LookupOutcome};
use payments::ids::{ProviderRef, ResumeId};
use payments::payment::PaymentStatus;
use payments::record::RecordStatus;
use payments::terms::{ColumnWrite, Finisher};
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
                        time::dated(latest.started_at, after.at)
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
            } => payment_ended(after, status, provider_ref),
            Self::PaymentStays { status } => payment_is(after, status),
            Self::Order { order, effect } => {
                order::read_back(effect, order, after.detail.terms.rows.order.as_ref())
            }
            Self::ApplicationMayRefund => not_refunded(after),
            Self::Decided { newest, .. } => decided(after, *newest),
            Self::RunCommand { newest, .. } => command_ended(after, *newest),
            Self::RecordDone { code } => record_replays(after, *code),
            Self::HeldBy { holder, .. } | Self::AdvisoryHold { holder, .. } => {
                let live = record.lease.is_live(after.at);
                match &record.lease.holder {
                    Some(now) if now == holder && live => {
                        ReadBack::Yes(record.lease.until.map_or_else(String::new, |until| {
                            format!("until {}", time::dated(until, after.at))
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
            Self::EndsUncharged if other_payment_failed(after) => ReadBack::Yes(
                "a payment of this key is FAILED, and another is still open".to_owned(),
            ),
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
                        time::dated(resume.state_at, after.at),
                        time::dated(resume.not_after, after.at)
                    )),
                    None => ReadBack::No("no new retry request is stored".to_owned()),
                }
            }
            Self::Withdrawn { resume } | Self::DecisionWithdrawn { resume } => {
                match after.resumes.iter().find(|seen| seen.number == *resume) {
                    Some(seen) if seen.state == ResumeState::Withdrawn => ReadBack::Yes(format!(
                        "{resume} withdrawn at {}",
                        time::dated(seen.state_at, after.at)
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

/// Looks for the charge in the team's rows. Until the service has carried out a decision they do not
/// have it, and some tables never do.
fn charge_named(after: &RecordFacts, charge: &ProviderRef) -> ReadBack {
    let names_it = |decision: &ResumeRequest| decision.provider_ref.as_ref() == Some(charge);
    if after.waiting_decision().is_some_and(names_it) {
        return ReadBack::Yes(format!("the decision names {charge}"));
    }
    stored_ref(after, charge).unwrap_or_else(|| {
        if after.detail.record.status == RecordStatus::Done {
            ReadBack::Yes(format!("no new charge beside {charge}"))
        } else {
            ReadBack::No("no charge is stored".to_owned())
        }
    })
}

fn payment_is(after: &RecordFacts, wanted: &PaymentStatus) -> ReadBack {
    let of_key = &after.detail.terms.rows.key_payments;
    match &after.detail.record.payment_status {
        Some(now) if now == wanted => ReadBack::Yes(now.to_string()),
        Some(now) if !now.is_final() && of_key.iter().any(|other| other.status == *wanted) => {
            ReadBack::Yes(format!(
                "{wanted}, and another payment of this key is still open"
            ))
        }
        Some(now) => ReadBack::No(format!("payment is {now}")),
        None => ReadBack::NotKnown("the payment could not be read".to_owned()),
    }
}

fn payment_ended(after: &RecordFacts, status: &PaymentStatus, charge: &ProviderRef) -> ReadBack {
    let terms = &after.detail.terms;
    let finisher = if *status == PaymentStatus::Succeeded {
        terms.adopt
    } else {
        terms.fail
    };
    let must_store =
        !matches!(finisher, Finisher::Function(writes) if writes.charge != ColumnWrite::Written);
    match (payment_is(after, status), stored_ref(after, charge)) {
        (ReadBack::Yes(now), Some(ReadBack::Yes(stored))) => {
            ReadBack::Yes(format!("{now}, {stored}"))
        }
        (ReadBack::Yes(_), Some(wrong)) => wrong,
        (ReadBack::Yes(_), None) if must_store => ReadBack::No("no charge is stored".to_owned()),
        (status, _) => status,
    }
}

/// Whether a row of the key has failed without a charge, while the row that is shown is another one.
fn other_payment_failed(after: &RecordFacts) -> bool {
    let mut others = after.detail.terms.rows.key_payments.iter();
    after.detail.record.payment_status != Some(PaymentStatus::Failed)
        && others.any(|other| other.status == PaymentStatus::Failed && other.provider_ref.is_none())
}

/// Whether a retry of the client would get the stored response.
fn record_replays(after: &RecordFacts, code: Option<i32>) -> ReadBack {
    let (record, rows) = (&after.detail.record, &after.detail.terms.rows);
    if record.status != RecordStatus::Done && !rows.is_record_done {
        return ReadBack::No(format!("record is {}", record.status));
    }
    let until = match rows.expires_at.map(|end| (end, time::dated(end, after.at))) {
        Some((end, shown)) if end <= after.at => {
            return ReadBack::No(format!(
                "the record expired at {shown}, so a retry would run again"
            ));
        }
        Some((_, shown)) => format!(", replayed until {shown}"),
        None => String::new(),
    };
    match (code, after.detail.response_code) {
        (None, _) => ReadBack::Yes(format!("done{until}")),
        (Some(code), Some(stored)) if stored == code => {
            ReadBack::Yes(format!("done, {stored}{until}"))
        }
        (Some(_), Some(stored)) => ReadBack::No(format!("done, but with response {stored}")),
        (Some(_), None) => {
            ReadBack::NotKnown("done, but the stored response could not be read".to_owned())
        }
    }
}

fn not_refunded(after: &RecordFacts) -> ReadBack {
    let record = &after.detail.record;
    match &record.payment_status {
        Some(PaymentStatus::Unrecognised(status)) if status == "refunded" => {
            ReadBack::No("the payment is refunded".to_owned())
        }
        Some(_) | None => ReadBack::Yes("your rows show no refund".to_owned()),
    }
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
        "started" | "timed out" if decision.state == ResumeState::Finished => {
            ReadBack::Yes("the command was cut off, but it has done its work".to_owned())
        }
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
                |entry| {
                    ReadBack::Yes(format!(
                        "in the audit log at {}",
                        time::dated(entry.at, after.at)
                    ))
                },
            ),
    }
}

/// Compares the charge that the team's rows store. Returns `None` if they store none.
fn stored_ref(after: &RecordFacts, wanted: &ProviderRef) -> Option<ReadBack> {
    // The service may know the charge by another of its ids.
    let is_wanted = |stored: &&ProviderRef| {
        let mut charges = after.evidence.iter().flat_map(Evidence::charges);
        *stored == wanted || charges.any(|charge| charge.is(stored) && charge.is(wanted))
    };
    let rows = &after.detail.terms.rows;
    let own = after
        .detail
        .record
        .provider_ref
        .as_ref()
        .filter(|_| !rows.is_charge_only_decided);
    let of_key = rows
        .key_payments
        .iter()
        .filter_map(|other| other.provider_ref.as_ref());
    match own.into_iter().chain(of_key).find(is_wanted) {
        Some(stored) => Some(ReadBack::Yes(format!("stored charge is {stored}"))),
        None => own.map(|other| ReadBack::No(format!("stored charge is {other}"))),
    }
}
