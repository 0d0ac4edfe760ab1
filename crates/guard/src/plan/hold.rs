//! The plans that keep others from acting on a record, or let them again: a hold, its release, and a withdrawal.

use super::draw::Draft;
use crate::action::GuardedChange;
use crate::plan_line::PlanLine;
use crate::record_history::RecordWithHistory;
use crate::underway::check_no_unclaimed_resume_request;
use payments::ids::Holder;
use payments::policy::OperatorContext;
use payments::record::RecordStatus;
use payments::refusal::StepRefusal;
use payments::terms::OperatorHoldKind;
use payments::time;

pub(super) fn plan_hold(
    history: &RecordWithHistory,
    context: &OperatorContext,
) -> Result<Draft, StepRefusal> {
    check_no_unclaimed_resume_request(history)?;
    let record = &history.detail.record;

    let me = context.operator_as_lease_holder();
    if record.status != RecordStatus::Processing {
        let status = &record.status;
        let why = format!("The record is {status}, so there is nothing to hold.");
        return Err(StepRefusal::new(why, "Close this menu."));
    }
    if record.lease.is_live(history.at) && record.lease.holder.as_ref() != Some(&me) {
        let until = record.lease.until.map_or_else(
            || "later".to_owned(),
            |until| time::format_time_dated_unless_today(until, history.at),
        );
        return Err(StepRefusal::new(
            format!("The lease is held until {until}."),
            format!("Wait until {until}."),
        ));
    }
    let length = context.policy.hold_max;
    refuse_hold_beyond_key_expiry(history, context, length)?;
    let lines = match history.detail.mapping.hold {
        OperatorHoldKind::Lease => {
            let taken = record.attempt.map(|from| PlanLine::LeaseTaken { from });
            taken
                .into_iter()
                .chain([PlanLine::HeldBy { holder: me, length }])
                .collect()
        }
        OperatorHoldKind::Advisory { .. } => vec![PlanLine::AdvisoryHold {
            holder: me,
            length,
            direct_writes: history.detail.mapping.direct_writes.clone(),
        }],
    };
    Ok(Draft {
        change: GuardedChange::Hold { length },
        lines,
    })
}

/// Refuses an operator's hold that would outlast the provider's idempotency key, because a retry after that would be a
/// new charge. A key that has already expired is no obstacle.
fn refuse_hold_beyond_key_expiry(
    history: &RecordWithHistory,
    context: &OperatorContext,
    length: time::Seconds,
) -> Result<(), StepRefusal> {
    let record = &history.detail.record;
    let guarantees = context.provider_guarantees_for_record(record);
    let (Some(retention), Some(first_use)) = (guarantees.key_retention, record.first_key_use)
    else {
        return Ok(());
    };
    let end = retention.after(first_use);
    let edge = context.policy.key_margin_at(&guarantees).before(end);
    if history.at >= end || length.after(history.at) <= edge {
        return Ok(());
    }
    Err(StepRefusal::new(
        format!(
            "The provider may forget the key at {}, so a hold must end before {}.",
            time::format_time_dated_unless_today(end, history.at),
            time::format_time_dated_unless_today(edge, history.at)
        ),
        "Resume the payment now, or escalate it.",
    ))
}

pub(super) fn plan_release(history: &RecordWithHistory) -> Result<Draft, StepRefusal> {
    let lease = &history.detail.record.lease;
    let holder = lease.holder.as_ref();
    if !lease.is_live(history.at) || !holder.is_some_and(Holder::is_operator) {
        return Err(StepRefusal::new(
            "Nobody holds this record.",
            "There is nothing to release.",
        ));
    }
    let line = match history.detail.mapping.hold {
        OperatorHoldKind::Lease => PlanLine::LeaseFree,
        OperatorHoldKind::Advisory { .. } => PlanLine::AdvisoryHoldEnds,
    };
    Ok(Draft {
        change: GuardedChange::Release,
        lines: vec![line],
    })
}

pub(super) fn plan_withdrawal(history: &RecordWithHistory) -> Result<Draft, StepRefusal> {
    let Some(resume) = history.open_resume_request() else {
        return Err(StepRefusal::new(
            "This record has no open retry request or decision.",
            "There is nothing to withdraw.",
        ));
    };
    if !resume.state.is_unclaimed() {
        let worker = resume.worker.as_deref().unwrap_or("a recoverer");
        let doing = if resume.is_retry() {
            "may be charging"
        } else {
            "is carrying it out"
        };
        return Err(StepRefusal::new(
            format!(
                "{worker} claimed {} at {} and {doing}.",
                resume.number.in_words(),
                time::format_time_dated_unless_today(resume.state_at, history.at)
            ),
            "It can no longer be withdrawn. Wait for the result.",
        ));
    }
    let number = resume.number;
    let line = if resume.is_retry() {
        PlanLine::Withdrawn { resume: number }
    } else {
        PlanLine::DecisionWithdrawn { resume: number }
    };
    Ok(Draft {
        change: GuardedChange::Withdraw { resume: number },
        lines: vec![line],
    })
}
