//! Masks stored free text for recordings, because reasons and notes often name customers. Only the
//! shape of the text is kept.

use std::borrow::Cow;

use super::typed::stand_in;
use crate::dialog::form::FieldName;
use crate::model::Model;
use crate::msg::{GroupMsg, GuardMsg};
use guard::approval::{ApprovalRequest, ResumeRequest};
use guard::log::LogEntry;
use guard::record_facts::RecordFacts;
use guard::saved_plan::{PlanId, Status};
use monitor::snapshot::Snapshot;
use payments::answer::Answer;

/// Masks the free text in a snapshot.
pub(super) fn of_snapshot(snapshot: &mut Snapshot) {
    known(&mut snapshot.log).iter_mut().for_each(of_entry);
    for retry_text in known(&mut snapshot.escalated) {
        hide(&mut retry_text.note);
    }
    known(&mut snapshot.approvals)
        .iter_mut()
        .for_each(of_approval);
    known(&mut snapshot.resumes).iter_mut().for_each(of_resume);
}

/// Masks the free text in a record.
pub(super) fn of_facts(facts: &mut RecordFacts) {
    for line in known(&mut facts.timeline)
        .iter_mut()
        .filter(|line| line.lane == "operator")
    {
        let Some(detail) = &mut line.detail else {
            continue;
        };
        // Keep the operator's name and mask the text after it.
        let (who, words) = match detail
            .split_once(", ")
            .filter(|(who, _)| who.starts_with("by "))
        {
            Some((who, words)) => (format!("{who}, "), words),
            None if detail.starts_with("by ") => continue,
            None => (String::new(), detail.as_str()),
        };
        *detail = format!("{who}{}", stand_in(words));
    }
    facts.approvals.iter_mut().for_each(of_approval);
    facts.resumes.iter_mut().for_each(of_resume);
}

/// Masks the free text in a response for the guard.
pub(super) fn mask_response(response: &mut GuardMsg) {
    match response {
        GuardMsg::Prepared(Ok(Some(facts))) | GuardMsg::Checked(Ok(Some(facts))) => of_facts(facts),
        GuardMsg::Acted(acted) => {
            if let Ok(Some(facts)) = &mut acted.after {
                of_facts(facts);
            }
        }
        GuardMsg::ReadBack(Ok(Some(entry))) => of_entry(entry),
        GuardMsg::Group(GroupMsg::Requests(review)) => {
            review.requests.iter_mut().for_each(of_approval);
        }
        GuardMsg::Group(GroupMsg::LookedUp(_, reports)) => {
            for (facts, _) in reports.iter_mut().flat_map(|report| &mut report.result) {
                of_facts(facts);
            }
        }
        // The result of a refused request quotes the approver's reason.
        GuardMsg::Group(GroupMsg::Batch(_, reports)) => {
            for report in reports
                .iter_mut()
                .filter(|report| report.result.status == Status::Skipped)
            {
                hide(&mut report.result.detail);
            }
        }
        GuardMsg::Group(
            GroupMsg::Planned(..) | GroupMsg::Sent(_) | GroupMsg::Ended | GroupMsg::Failed(_),
        )
        | GuardMsg::Prepared(Ok(None) | Err(_))
        | GuardMsg::Checked(Ok(None) | Err(_))
        | GuardMsg::ReadBack(Ok(None) | Err(_)) => {}
    }
}

/// Masks form input in a notice, which may repeat copied text.
pub(super) fn mask_notice(text: &str, model: &Model) -> String {
    let own_words = [FieldName::Reason, FieldName::Remark, FieldName::Owner];
    let fields = model
        .plan()
        .into_iter()
        .flat_map(|plan| own_words.map(|name| plan.steps.form.text(name)));
    let mut message = Cow::Borrowed(text);
    for typed in fields.map(str::trim) {
        if !typed.is_empty() && message.contains(typed) {
            message = Cow::Owned(message.replace(typed, &stand_in(typed)));
        }
    }
    message.into_owned()
}

fn of_entry(entry: &mut LogEntry) {
    hide_some(&mut entry.reason);
    if entry.entry == "event" {
        // The detail holds an unsupported command as someone typed it.
        hide_some(&mut entry.detail);
    }
}

fn of_approval(request: &mut ApprovalRequest) {
    // The plan's id is kept, because it decides which dialog the request opens.
    request.reason = match PlanId::in_reason(&request.reason) {
        Some(plan) => plan.tag(&stand_in(plan.untagged(&request.reason))),
        None => stand_in(&request.reason),
    };
    hide_some(&mut request.decided_reason);
}

fn of_resume(request: &mut ResumeRequest) {
    hide(&mut request.reason);
}

fn hide(text: &mut String) {
    *text = stand_in(text);
}

fn hide_some(text: &mut Option<String>) {
    *text = text.as_deref().map(stand_in);
}

fn known<T>(answer: &mut Answer<Vec<T>>) -> &mut [T] {
    match answer {
        Answer::Known { value, .. } => value,
        Answer::NotKnown { .. } | Answer::Off { .. } => &mut [],
    }
}
