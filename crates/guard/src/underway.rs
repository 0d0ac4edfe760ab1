//! What has already been begun for a record, and so keeps a new plan from being made.

use crate::record_history::RecordWithHistory;
use payments::next_step::Underway;
use payments::refusal::StepRefusal;
use payments::time;

impl RecordWithHistory {
    /// Returns what has been begun, by the checks that a plan makes.
    pub fn underway(&self) -> Underway {
        if check_no_unclaimed_resume_request(self).is_err() {
            return Underway::Request;
        }
        if check_no_open_retry_or_operator_hold(self).is_err() {
            return Underway::RetryOrHold;
        }
        Underway::Nothing
    }
}

/// Refuses the plan while a retry request or resume decision is unclaimed, because the service's recoverer may claim it
/// at any moment.
pub(crate) fn check_no_unclaimed_resume_request(
    history: &RecordWithHistory,
) -> Result<(), StepRefusal> {
    let Some(resume) = history
        .open_resume_request()
        .filter(|resume| resume.state.is_unclaimed())
    else {
        return Ok(());
    };
    if !resume.is_retry() {
        return Err(StepRefusal::new(
            format!(
                "Decision {} is waiting for your service to {}.",
                resume.number.0,
                resume.service_task_text()
            ),
            format!(
                "Wait until {}, or withdraw the decision first.",
                time::format_time_dated_unless_today(resume.not_after, history.at)
            ),
        ));
    }
    Err(StepRefusal::new(
        format!(
            "The record was released for retry at {} ({}), so the recoverer may be charging.",
            time::format_time_dated_unless_today(resume.at, history.at),
            resume.number.in_words()
        ),
        format!(
            "Wait until {}, or withdraw the retry request first.",
            time::format_time_dated_unless_today(resume.not_after, history.at)
        ),
    ))
}

pub(crate) fn check_no_open_retry(history: &RecordWithHistory) -> Result<(), StepRefusal> {
    if let Some(resume) = history.open_resume_request() {
        let worker = resume.worker.as_deref().unwrap_or("a recoverer");
        let (state, end) = (
            resume.state.as_str(),
            time::format_time_dated_unless_today(resume.not_after, history.at),
        );
        return Err(StepRefusal::new(
            format!(
                "Decision {} is {state} by {worker}, which has not reported a result and may have \
                 charged the customer.",
                resume.number.0
            ),
            format!("Look the payment up again. Another retry is possible after {end}."),
        ));
    }
    Ok(())
}

/// Refuses a new retry request while the service's recovery worker has claimed an earlier one, or while an operator has
/// a hold on the idempotency record.
pub(crate) fn check_no_open_retry_or_operator_hold(
    history: &RecordWithHistory,
) -> Result<(), StepRefusal> {
    check_no_open_retry(history)?;
    if history.detail.record.lease.is_live(history.at) {
        return Err(StepRefusal::new(
            "You have a hold on this record, so the recoverer could not claim it.",
            "Release the hold, look the payment up again, then resume.",
        ));
    }
    Ok(())
}
