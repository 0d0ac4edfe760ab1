//! A request for approval. Its steps are those that the database has stored, and not what their author says of them.

use super::{MAX_PAYMENTS_DESCRIBED, add_retry_preface, left_out, payment_name, steps};
use crate::{Document, Text, Tone};
use guard::approval::{ApprovalRequest, ApprovalRequirement};
use guard::saved_plan::ApprovalReview;
use payments::record::Record;
use payments::resume::ResumeKind;

/// `add_position` adds what this reader can do about the requests.
pub fn add_review(
    page: &mut Document,
    review: &ApprovalReview,
    add_position: impl FnOnce(&mut Document),
) {
    let Some(first) = review.waiting_requests().next().or(review.requests.first()) else {
        return page.add_paragraph("There is no such approval request from the last day.");
    };
    let waiting = review.summary();
    add_retry_preface(page, &waiting.effects);
    if let Some(request) = review.only_request() {
        page.add_title(name_of(request));
        add_total(page, request);
    } else if !waiting.planned.is_empty() {
        page.add_title("WHAT WILL HAPPEN");
        steps::add_totals(page, &waiting.planned);
    }
    add_requester(page, first);
    page.add_note("State", [first.outcome_text()]);
    add_position(page);
    steps::add_need_for_approval(page, &waiting, waiting.needing_approval);
    if let Some(request) = review.only_request() {
        add_whole_request(page, request);
    } else if !waiting.planned.is_empty() {
        page.add_blank_line();
        let plans = review.waiting_plans();
        steps::add_group(page, &waiting, plans.flat_map(|plan| &plan.promises));
    }
    if waiting.planned.len() > 1 {
        add_strangers(page, review);
    }
    if let Some(stated) = review.requester_summary() {
        if stated.planned != waiting.planned {
            page.add_heading("The whole plan, as its author saw it");
            steps::add_totals(page, &stated.planned);
        }
        left_out::add(page, stated);
    }
    if (2..=MAX_PAYMENTS_DESCRIBED).contains(&review.requests.len()) {
        // The table has all there is to a statement.
        for request in (review.waiting_requests()).filter(|request| request.statement().is_none()) {
            page.details(|page| add_request(page, request));
        }
    }
}

pub fn add_requester(page: &mut Document, request: &ApprovalRequest) {
    let (operator, role) = (&request.operator, &request.session_user);
    let ticket = request.ticket.as_deref().unwrap_or("none");
    let who = format!("{operator} (database role {role}), ticket {ticket}");
    page.add_note("Asked by", [who]);
    page.add_note("Reason", [request.own_words()]);
}

/// Describes one request among several.
pub fn add_request(page: &mut Document, request: &ApprovalRequest) {
    page.add_section(name_of(request));
    add_total(page, request);
    if let Some(plan) = &request.plan {
        page.add_remark(steps::in_one_line(&plan.promises));
        steps::add_effects(page, &plan.wording);
        if let ApprovalRequirement::Yes(why) = &plan.need {
            page.add_note("Approval", [why]);
        }
    }
}

/// A proven step without a charge has a plan to itself, but any request can name another plan in its reason.
fn add_strangers(page: &mut Document, review: &ApprovalReview) {
    for request in review.waiting_requests() {
        let step = request.action.parse();
        if !step.is_ok_and(ResumeKind::records_a_charge) && request.statement().is_none() {
            let number = request.number;
            let warning = format!("{number} does not belong in a plan with other steps.");
            page.add_paragraph(Text::signed(Tone::Critical, &warning));
            page.add_section(name_of(request));
            add_total(page, request);
            add_whole_request(page, request);
        }
    }
}

fn name_of(request: &ApprovalRequest) -> Text {
    let payment = payment_name(&request.id, request.order.as_ref());
    Text::strong(Tone::Plain, format!("{}: {payment}", request.number))
}

fn add_total(page: &mut Document, request: &ApprovalRequest) {
    steps::add_one_total(page, &request.action.clone().into(), request.money.as_ref());
}

fn add_whole_request(page: &mut Document, request: &ApprovalRequest) {
    let Some(plan) = &request.plan else {
        let doubt = "NOT KNOWN. The plan cannot be read, so it cannot be approved.";
        return page.add_paragraph(Text::signed(Tone::Unknown, doubt));
    };
    let kind = request.action.parse().ok();
    steps::add_step(page, kind, &plan.promises, &plan.wording);
    page.details(|page| {
        add_record(page, &plan.record);
        page.add_note("Plan hash", [request.plan_hash.to_string()]);
    });
}

fn add_record(page: &mut Document, record: &Record) {
    fn or_not_known(value: Option<&impl ToString>) -> String {
        value.map_or_else(|| "not known".to_owned(), ToString::to_string)
    }
    let payment = format!(
        "{} ({}), {}, order {}",
        or_not_known(record.payment.as_ref()),
        or_not_known(record.payment_status.as_ref()),
        or_not_known(record.money.as_ref()),
        or_not_known(record.order.as_ref())
    );
    let state = format!(
        "{} was {} when requested: recovery point {}, attempt {}, version {}",
        record.id,
        record.status,
        or_not_known(record.recovery_point.as_ref()),
        or_not_known(record.attempt.as_ref().map(|attempt| &attempt.0)),
        record.version.short_version_hash()
    );
    page.add_note("Payment", [payment]);
    page.add_note("Record", [state]);
}
