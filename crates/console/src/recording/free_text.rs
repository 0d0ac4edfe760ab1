//! Masks stored free text for recordings, because reasons and notes often name customers. Only the
//! shape of the text is kept.

use std::borrow::Cow;

use super::typed::masked_text;
use crate::dialog::form::FieldName;
use crate::model::Model;
use crate::msg::{BulkTaskResponse, PlanDialogResponse};
use guard::approval::{ApprovalRequest, ResumeRequest};
use guard::log::LogEntry;
use guard::record_history::RecordWithHistory;
use guard::saved_plan::{PlanId, PlanStepStatus};
use monitor::cause::is_routine_job_run;
use monitor::snapshot::Snapshot;
use payments::answer::DatabaseQueryOutcome;
use payments::timeline::{LoggedEvent, TimelineEvent};

/// Masks the free text in a snapshot.
pub(super) fn mask_snapshot(snapshot: &mut Snapshot) {
    query_rows_or_empty_mut(&mut snapshot.log)
        .iter_mut()
        .for_each(mask_log_entry);
    for change in query_rows_or_empty_mut(&mut snapshot.changes) {
        if is_routine_job_run(change) {
            mask_in_place(&mut change.what);
        }
    }
    if let DatabaseQueryOutcome::Known { value, .. } = &mut snapshot.recoverer {
        mask_optional_text(&mut value.last_what);
    }
    for retry_text in query_rows_or_empty_mut(&mut snapshot.escalated) {
        mask_in_place(&mut retry_text.note);
    }
    query_rows_or_empty_mut(&mut snapshot.approvals)
        .iter_mut()
        .for_each(mask_approval_request);
    query_rows_or_empty_mut(&mut snapshot.resumes)
        .iter_mut()
        .for_each(mask_resume_request);
}

/// Masks the free text in a record.
pub(super) fn mask_record_free_text(record: &mut RecordWithHistory) {
    for line in query_rows_or_empty_mut(&mut record.timeline) {
        // These details have the reason of a transition and the outcome of an attempt.
        if let Some(TimelineEvent::Change { .. } | TimelineEvent::LeaseTaken { .. }) = line.event {
            mask_optional_text(&mut line.detail);
        }
        let Some(TimelineEvent::Logged(LoggedEvent {
            operator,
            note: Some(note),
            ..
        })) = &mut line.event
        else {
            continue;
        };
        mask_in_place(note);
        line.detail = Some(match operator {
            Some(operator) => format!("by {operator}, {note}"),
            None => note.clone(),
        });
    }
    record.approvals.iter_mut().for_each(mask_approval_request);
    record.resumes.iter_mut().for_each(mask_resume_request);
}

/// Masks the free text in a response for the plan dialog.
pub(super) fn mask_plan_dialog_response(response: &mut PlanDialogResponse) {
    match response {
        PlanDialogResponse::Prepared(Ok(Some(record)))
        | PlanDialogResponse::Checked(Ok(Some(record))) => {
            mask_record_free_text(record);
        }
        PlanDialogResponse::Acted(acted) => {
            if let Ok(Some(record)) = &mut acted.after {
                mask_record_free_text(record);
            }
        }
        PlanDialogResponse::ReadBack(Ok(Some(entry))) => mask_log_entry(entry),
        PlanDialogResponse::Group(BulkTaskResponse::Requests(review)) => {
            review.requests.iter_mut().for_each(mask_approval_request);
        }
        PlanDialogResponse::Group(BulkTaskResponse::LookedUp(_, reports)) => {
            for (record, _) in reports.iter_mut().flat_map(|report| &mut report.result) {
                mask_record_free_text(record);
            }
        }
        PlanDialogResponse::Group(BulkTaskResponse::Planned(draft)) => {
            draft
                .standing
                .request
                .iter_mut()
                .for_each(mask_approval_request);
        }
        PlanDialogResponse::Group(BulkTaskResponse::Table(table)) => {
            for pooled in &mut table.pool.charges {
                pooled.charge.details.extras.card_last4 = None;
            }
            let lines = table.lines.iter_mut().map(|line| &mut line.payment);
            for payment in lines.chain(&mut table.pool.payments) {
                payment.record.service_error = None;
            }
        }
        // The result of a refused request quotes the approver's reason.
        PlanDialogResponse::Group(BulkTaskResponse::Batch(_, reports)) => {
            for report in reports.iter_mut().filter(|report| {
                matches!(
                    report.result.status,
                    PlanStepStatus::Skipped | PlanStepStatus::Refused | PlanStepStatus::Withdrawn
                )
            }) {
                mask_in_place(&mut report.result.detail);
            }
        }
        PlanDialogResponse::Group(
            BulkTaskResponse::Sent(_)
            | BulkTaskResponse::Pausing { .. }
            | BulkTaskResponse::Ended
            | BulkTaskResponse::Failed(_),
        )
        | PlanDialogResponse::Prepared(Ok(None) | Err(_))
        | PlanDialogResponse::Checked(Ok(None) | Err(_))
        | PlanDialogResponse::ReadBack(Ok(None) | Err(_)) => {}
    }
}

/// Masks form input in a notice, which may repeat copied text.
pub(super) fn mask_notice(text: &str, model: &Model) -> String {
    let own_words = [FieldName::Reason, FieldName::Remark, FieldName::Owner];
    let fields = model
        .plan_dialog_if_open()
        .into_iter()
        .flat_map(|plan| own_words.map(|name| plan.steps.form.field_text(name)));
    let mut message = Cow::Borrowed(text);
    for typed in fields.map(str::trim) {
        if !typed.is_empty() && message.contains(typed) {
            message = Cow::Owned(message.replace(typed, &masked_text(typed)));
        }
    }
    message.into_owned()
}

pub(super) fn mask_log_entry(entry: &mut LogEntry) {
    entry.reason = entry.reason.as_deref().map(masked_reason);
    if entry.entry == "event" {
        // The detail holds an unsupported command as someone typed it.
        mask_optional_text(&mut entry.detail);
    }
}

fn mask_approval_request(request: &mut ApprovalRequest) {
    request.reason = masked_reason(&request.reason);
    mask_optional_text(&mut request.decided_reason);
}

/// Masks a reason. The plan's id is kept, because it decides which requests and entries belong together.
fn masked_reason(reason: &str) -> String {
    match PlanId::parse_from_reason(reason) {
        Some(plan) => plan.append_to_approval_reason(&masked_text(plan.strip_from_reason(reason))),
        None => masked_text(reason),
    }
}

fn mask_resume_request(request: &mut ResumeRequest) {
    mask_in_place(&mut request.reason);
}

fn mask_in_place(text: &mut String) {
    *text = masked_text(text);
}

fn mask_optional_text(text: &mut Option<String>) {
    *text = text.as_deref().map(masked_text);
}

fn query_rows_or_empty_mut<T>(answer: &mut DatabaseQueryOutcome<Vec<T>>) -> &mut [T] {
    match answer {
        DatabaseQueryOutcome::Known { value, .. } => value,
        DatabaseQueryOutcome::NotKnown { .. } | DatabaseQueryOutcome::Off { .. } => &mut [],
    }
}
