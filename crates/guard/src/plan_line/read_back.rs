//! Verifies the effects of a plan against the record after the change.

use super::super::approval::{self, WAITING_FOR_SERVICE};
use super::{PlanEffectVerification, PlanLine, order};
use crate::approval::request::{ResumeRequest, ResumeRequestState};
use crate::record_history::RecordWithHistory;
use payments::evidence::{Evidence, LookupOutcome};
use payments::ids::{ProviderRef, ResumeId};
use payments::payment::PaymentStatus;
use payments::record::RecordStatus;
use payments::terms::ColumnWriteOnResume;
use payments::time::{self, Instant};
use payments::timeline::{LoggedEvent, TimelineEntry};

impl PlanLine {
    /// Verifies this planned effect against the idempotency record as it was read after the action.
    pub fn verify_effect(&self, after: &RecordWithHistory) -> PlanEffectVerification {
        let record = &after.detail.record;
        match self {
            Self::AskProvider { .. } | Self::EvidenceKept { newest: _ }
                if after.evidence.is_empty() =>
            {
                PlanEffectVerification::NotKnown("no stored lookup could be read".to_owned())
            }
            Self::AskProvider { .. } => after.evidence.first().map_or_else(
                || PlanEffectVerification::NotKnown("no lookup is stored".to_owned()),
                |latest| {
                    let message = format!(
                        "{} at {}",
                        latest.outcome.as_str(),
                        time::format_time_dated_unless_today(latest.started_at, after.at)
                    );
                    match &latest.outcome {
                        LookupOutcome::Found { .. } | LookupOutcome::NotFound { .. } => {
                            PlanEffectVerification::Yes(message)
                        }
                        // The provider was asked, but the outcome is still not known.
                        LookupOutcome::Unreachable { .. } => {
                            PlanEffectVerification::NotKnown(message)
                        }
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
                    Some(id) if Some(id) > *newest => PlanEffectVerification::Yes(id.to_string()),
                    Some(_) | None => {
                        PlanEffectVerification::No("no newer lookup is stored".to_owned())
                    }
                }
            }
            Self::Stated(_) => PlanEffectVerification::Yes("logged as a statement".to_owned()),
            Self::Correction(notice) => notice.verify(after),
            Self::LeaseTaken { from } => match record.attempt {
                Some(now) if now > *from => {
                    PlanEffectVerification::Yes(format!("attempt {}", now.0))
                }
                Some(now) => PlanEffectVerification::No(format!("attempt is still {}", now.0)),
                None => PlanEffectVerification::NotKnown(
                    "this schema has no attempt counter".to_owned(),
                ),
            },
            Self::NoCharge { provider_ref, .. } => verify_charge_recorded(after, provider_ref),
            Self::PaymentEnds {
                status,
                provider_ref,
            }
            | Self::PaymentInserted {
                status,
                provider_ref,
                ..
            } => verify_status_and_charge(after, status, provider_ref),
            Self::PaymentStays { status } => verify_payment_status(after, status),
            Self::Order { order, effect } => {
                order::verify_order_effect(effect, order, after.detail.rows.order.as_ref())
            }
            Self::ApplicationMayRefund => verify_not_refunded(after),
            Self::Decided { newest, .. } => verify_resume_decision_stored(after, *newest),
            Self::RunCommand { newest, .. } => verify_external_command_result(after, *newest),
            Self::RecordDone { code } => verify_retry_gets_stored_response(after, *code),
            Self::HeldBy { holder, .. } | Self::AdvisoryHold { holder, .. } => {
                let live = record.lease.is_live(after.at);
                match &record.lease.holder {
                    Some(now) if now == holder && live => PlanEffectVerification::Yes(
                        record.lease.until.map_or_else(String::new, |until| {
                            format!(
                                "until {}",
                                time::format_time_dated_unless_today(until, after.at)
                            )
                        }),
                    ),
                    Some(now) => PlanEffectVerification::No(format!("{now} holds the lease")),
                    None => PlanEffectVerification::No("nobody holds the lease".to_owned()),
                }
            }
            Self::LeaseFree => {
                if record.lease.is_live(after.at) {
                    PlanEffectVerification::No("the lease is still held".to_owned())
                } else {
                    PlanEffectVerification::Yes("the lease is free".to_owned())
                }
            }
            Self::AdvisoryHoldEnds => match &record.lease.holder {
                Some(holder) if holder.is_operator() && record.lease.is_live(after.at) => {
                    PlanEffectVerification::No(format!("{holder} still holds it"))
                }
                Some(_) | None => PlanEffectVerification::Yes("no operator holds it".to_owned()),
            },
            Self::Written {
                action,
                after: since,
                ..
            } => verify_audit_entry(after, action, *since),
            Self::EndsUncharged if has_failed_payment_with_same_key(after) => {
                PlanEffectVerification::Yes(
                    "a payment of this key is FAILED, and another is still open".to_owned(),
                )
            }
            Self::EndsUncharged => match (&record.payment_status, &record.provider_ref) {
                (Some(PaymentStatus::Failed), None) => {
                    PlanEffectVerification::Yes("payment FAILED, no charge is stored".to_owned())
                }
                (Some(PaymentStatus::Failed), Some(stored)) => {
                    PlanEffectVerification::No(format!("FAILED, but with charge {stored}"))
                }
                (Some(now), _) => PlanEffectVerification::No(format!("payment is {now}")),
                (None, _) => {
                    PlanEffectVerification::NotKnown("the payment could not be read".to_owned())
                }
            },
            Self::RetryRequested { newest } | Self::RetryByCommand { newest, .. } => {
                let made = after
                    .resumes
                    .iter()
                    .filter(|resume| Some(resume.number) > *newest);
                match made.max_by_key(|resume| resume.number) {
                    Some(resume) => PlanEffectVerification::Yes(format!(
                        "{}: {} since {}, until {}",
                        resume.number.in_words(),
                        resume.state.as_str(),
                        time::format_time_dated_unless_today(resume.state_at, after.at),
                        time::format_time_dated_unless_today(resume.not_after, after.at)
                    )),
                    None => PlanEffectVerification::No("no new retry request is stored".to_owned()),
                }
            }
            Self::Withdrawn { resume } | Self::DecisionWithdrawn { resume } => {
                let listed = after.resumes.iter().find(|seen| seen.number == *resume);
                let resume = resume.in_words();
                match listed {
                    Some(seen) if seen.state == ResumeRequestState::Withdrawn => {
                        PlanEffectVerification::Yes(format!(
                            "{resume} withdrawn at {}",
                            time::format_time_dated_unless_today(seen.state_at, after.at)
                        ))
                    }
                    Some(seen) => {
                        PlanEffectVerification::No(format!("{resume} is {}", seen.state.as_str()))
                    }
                    None => {
                        PlanEffectVerification::NotKnown(format!("{resume} is no longer listed"))
                    }
                }
            }
            Self::Answered { request, state } => {
                approval::verify_request_state(*request, *state, after)
            }
        }
    }
}

/// Verifies that the payment service's tables store the charge's id. They do not store it until the service has carried
/// out the resume decision, and some tables never do.
fn verify_charge_recorded(
    after: &RecordWithHistory,
    charge: &ProviderRef,
) -> PlanEffectVerification {
    let names_it = |decision: &ResumeRequest| decision.provider_ref.as_ref() == Some(charge);
    if after
        .resume_request_awaiting_service()
        .is_some_and(names_it)
    {
        return PlanEffectVerification::Yes(format!("the decision names {charge}"));
    }
    verify_stored_charge_id(after, charge).unwrap_or_else(|| {
        if after.detail.record.status == RecordStatus::Done {
            PlanEffectVerification::Yes(format!("no new charge beside {charge}"))
        } else {
            PlanEffectVerification::No("no charge is stored".to_owned())
        }
    })
}

fn verify_payment_status(
    after: &RecordWithHistory,
    wanted: &PaymentStatus,
) -> PlanEffectVerification {
    let of_key = &after.detail.rows.key_payments;
    match &after.detail.record.payment_status {
        Some(now) if now == wanted => PlanEffectVerification::Yes(now.to_string()),
        Some(now) if !now.is_final() && of_key.iter().any(|other| other.status == *wanted) => {
            PlanEffectVerification::Yes(format!(
                "{wanted}, and another payment of this key is still open"
            ))
        }
        Some(now) => PlanEffectVerification::No(format!("payment is {now}")),
        None => PlanEffectVerification::NotKnown("the payment could not be read".to_owned()),
    }
}

fn verify_status_and_charge(
    after: &RecordWithHistory,
    status: &PaymentStatus,
    charge: &ProviderRef,
) -> PlanEffectVerification {
    let writes = after.detail.mapping.executor(status).row_writes();
    let must_store = writes.is_none_or(|writes| writes.charge == ColumnWriteOnResume::Written);
    match (
        verify_payment_status(after, status),
        verify_stored_charge_id(after, charge),
    ) {
        (PlanEffectVerification::Yes(now), Some(PlanEffectVerification::Yes(stored))) => {
            PlanEffectVerification::Yes(format!("{now}, {stored}"))
        }
        (PlanEffectVerification::Yes(_), Some(wrong)) => wrong,
        (PlanEffectVerification::Yes(_), None) if must_store => {
            PlanEffectVerification::No("no charge is stored".to_owned())
        }
        (status, _) => status,
    }
}

/// Returns true if a payment row with this idempotency key, other than the row that is shown, has failed without a
/// charge.
fn has_failed_payment_with_same_key(after: &RecordWithHistory) -> bool {
    let mut others = after.detail.rows.key_payments.iter();
    after.detail.record.payment_status != Some(PaymentStatus::Failed)
        && others.any(|other| other.status == PaymentStatus::Failed && other.provider_ref.is_none())
}

/// Verifies that a client's retry would get the response that is stored in the idempotency record.
fn verify_retry_gets_stored_response(
    after: &RecordWithHistory,
    code: Option<i32>,
) -> PlanEffectVerification {
    let (record, rows) = (&after.detail.record, &after.detail.rows);
    if record.status != RecordStatus::Done && !rows.is_record_done {
        return PlanEffectVerification::No(format!("record is {}", record.status));
    }
    let until = match rows
        .expires_at
        .map(|end| (end, time::format_time_dated_unless_today(end, after.at)))
    {
        Some((end, shown)) if end <= after.at => {
            return PlanEffectVerification::No(format!(
                "the record expired at {shown}, so a retry would run again"
            ));
        }
        Some((_, shown)) => format!(", replayed until {shown}"),
        None => String::new(),
    };
    match (code, after.detail.response_code) {
        (None, _) => PlanEffectVerification::Yes(format!("done{until}")),
        (Some(code), Some(stored)) if stored == code => {
            PlanEffectVerification::Yes(format!("done, {stored}{until}"))
        }
        (Some(_), Some(stored)) => {
            PlanEffectVerification::No(format!("done, but with response {stored}"))
        }
        (Some(_), None) => PlanEffectVerification::NotKnown(
            "done, but the stored response could not be read".to_owned(),
        ),
    }
}

fn verify_not_refunded(after: &RecordWithHistory) -> PlanEffectVerification {
    let record = &after.detail.record;
    match &record.payment_status {
        Some(PaymentStatus::Unrecognised(status)) if status == "refunded" => {
            PlanEffectVerification::No("the payment is refunded".to_owned())
        }
        Some(_) | None => PlanEffectVerification::Yes("your rows show no refund".to_owned()),
    }
}

/// Verifies that a new decision for the service to carry out has been stored. The plan promises nothing more, so the
/// check passes whatever the service has done with that decision since.
fn verify_resume_decision_stored(
    after: &RecordWithHistory,
    newest: Option<ResumeId>,
) -> PlanEffectVerification {
    let Some(decision) = after.next_resume_request_after(newest) else {
        return PlanEffectVerification::NotKnown("no new decision could be read".to_owned());
    };
    let state = if decision.state.is_open() {
        WAITING_FOR_SERVICE
    } else {
        decision.state.as_str()
    };
    PlanEffectVerification::Yes(format!("stored as {}, {state}", decision.number.in_words()))
}

/// Reads from the audit log how the team's external command ended. It checks the command of the first resume decision
/// that is newer than the one with the id `newest`.
fn verify_external_command_result(
    after: &RecordWithHistory,
    newest: Option<ResumeId>,
) -> PlanEffectVerification {
    let Some((decision, timeline)) = after
        .next_resume_request_after(newest)
        .zip(after.timeline.value())
    else {
        return PlanEffectVerification::NotKnown("the audit log could not be read".to_owned());
    };
    let entries = timeline.iter().rev();
    let last = entries
        .filter(|entry| entry.at >= decision.at)
        .filter_map(TimelineEntry::logged)
        .find(|row| row.action == "command" && row.entry == "event" && row.result.is_some());
    let Some(LoggedEvent {
        result: Some(result),
        note,
        ..
    }) = last
    else {
        return PlanEffectVerification::No("the command was not started".to_owned());
    };
    let detail = note.as_ref().unwrap_or(result).clone();
    match result.as_str() {
        "done" | "not needed" => PlanEffectVerification::Yes(detail),
        "started" | "timed out" | "unconfirmed"
            if decision.state == ResumeRequestState::Finished =>
        {
            PlanEffectVerification::Yes(
                "the command was cut off, but it has done its work".to_owned(),
            )
        }
        "started" => PlanEffectVerification::NotKnown(
            "the command was started, but the audit log has no result for it".to_owned(),
        ),
        _ => PlanEffectVerification::No(detail),
    }
}

/// Verifies that the action was written to the audit log. It searches the record's timeline, which includes the log
/// where the schema has one.
fn verify_audit_entry(
    after: &RecordWithHistory,
    action: &str,
    since: Instant,
) -> PlanEffectVerification {
    let is_done = |row: &LoggedEvent| {
        row.action == action && row.entry == "outcome" && row.result.as_deref() == Some("done")
    };
    match after.timeline.value() {
        None => PlanEffectVerification::NotKnown("the audit log could not be read".to_owned()),
        Some(seen) => seen
            .iter()
            .rev()
            .find(|entry| entry.logged().is_some_and(is_done) && entry.at >= since)
            .map_or_else(
                || {
                    PlanEffectVerification::NotKnown(
                        "not in the timeline; see the audit log".to_owned(),
                    )
                },
                |entry| {
                    PlanEffectVerification::Yes(format!(
                        "in the audit log at {}",
                        time::format_time_dated_unless_today(entry.at, after.at)
                    ))
                },
            ),
    }
}

/// Compares the charge id in the payment service's tables with the expected one. Returns `None` if those tables store
/// no charge id.
fn verify_stored_charge_id(
    after: &RecordWithHistory,
    wanted: &ProviderRef,
) -> Option<PlanEffectVerification> {
    // The service may know the charge by another of its ids.
    let is_wanted = |stored: &&ProviderRef| {
        let mut charges = after.evidence.iter().flat_map(Evidence::charges);
        *stored == wanted
            || charges.any(|charge| charge.is_known_by_id(stored) && charge.is_known_by_id(wanted))
    };
    let rows = &after.detail.rows;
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
        Some(stored) => Some(PlanEffectVerification::Yes(format!(
            "stored charge is {stored}"
        ))),
        None => own.map(|other| PlanEffectVerification::No(format!("stored charge is {other}"))),
    }
}
