//! The result of `unstuck show`. Its summary is the page of the purchase, and its details have the whole record.

use document::record::{add_lookups, describe_lease, text_or_placeholder};
use document::{Document, Text, Tone, purchase};
use guard::action;
use guard::approval::ResumeRequest;
use guard::record_history::RecordWithHistory;
use payments::command_line::CommandLine;
use payments::money::Money;
use payments::next_step::NextStep;
use payments::next_step::Reason;
use payments::record::RecordStatus;
use payments::recovery::{Decision, RecoveryStep};
use payments::time::{self, Instant, format_timestamp};
use payments::timeline::TimelineEntry;
use triage::case::SupportCase;
use triage::next::SupportNextStep;
use triage::page::summary::PurchaseSummary;
use triage::reply::{ReplyLanguage, customer_reply_text};
use triage::verdict::SupportCaseVerdict;

/// The purchase of a record, as far as its lookups show it.
#[derive(Clone, Copy)]
pub struct Purchase<'a> {
    pub case: &'a SupportCase,
    pub verdict: &'a SupportCaseVerdict,
    pub language: &'a ReplyLanguage,
}

/// Returns the page that `unstuck show` prints for a record. The next recovery step comes last, so that it stays on the
/// screen.
pub fn build_record_details_page(
    record_facts: &RecordWithHistory,
    decision: &Decision,
    purchase: Option<Purchase<'_>>,
) -> Document {
    let (record, now) = (&record_facts.detail.record, record_facts.at);
    let title = format!("{}  as of {}", record.id, format_timestamp(now));
    let verdict = purchase.map(|purchase| purchase.verdict);
    let mut page = Document::default();
    page.details(|page| page.add_title(&title));
    match purchase {
        Some(purchase) => add_purchase(purchase, &mut page),
        None => page.summary(|page| page.add_title(&title)),
    }
    add_payment(&mut page, record_facts, verdict);
    let (step, next) = next_step(record_facts, decision, verdict);
    page.details(|page| {
        if record_facts.evidence.is_empty() {
            page.add_paragraph("Evidence: none. No lookup is stored.");
        } else {
            page.add_section("Evidence, newest first");
            add_lookups(page, record_facts, now);
        }
        add_timeline_section(record_facts, page);
        page.add_paragraph(format!("Next step: {next}"));
    });
    page.summary(|page| {
        page.add_blank_line();
        page.add_labelled_value("Next", &next);
        let is_left_to_person = matches!(step, NextStep::Refund | NextStep::Escalate);
        if record.status != RecordStatus::Done && !is_left_to_person {
            let command = CommandLine::resume(&record.id);
            page.add_labelled_value("", Text::command(command.to_string()));
        }
    });
    page.add_verbose_hint("for the lookups and the timeline");
    page
}

fn add_payment(
    page: &mut Document,
    record_facts: &RecordWithHistory,
    verdict: Option<&SupportCaseVerdict>,
) {
    let (detail, now) = (&record_facts.detail, record_facts.at);
    let record = &detail.record;
    let status = format!(
        "{}, recovery point {}, attempt {}",
        record.status,
        text_or_placeholder(record.recovery_point.as_ref()),
        text_or_placeholder(record.attempt.map(|attempt| attempt.0).as_ref()),
    );
    let add_record = |page: &mut Document| {
        page.add_labelled_value("record", status);
        page.add_labelled_value("lease", describe_lease(&record.lease, now));
    };
    if record.id.is_keyless_payment() && record.lease.until.is_none() {
        page.details(add_record);
    } else {
        add_record(page);
    }
    let id = text_or_placeholder(record.order.as_ref());
    let order = match verdict.and_then(|verdict| verdict.orders.first()?.order_code.as_ref()) {
        Some(code) if code.as_str() != id => format!("{code} (id {id})"),
        Some(_) | None => id,
    };
    page.details(|page| page.add_labelled_value("order", order));
    let money = record.money.as_ref();
    let payment = format!(
        "{} {} {}",
        text_or_placeholder(record.payment.as_ref()),
        text_or_placeholder(record.payment_status.as_ref()),
        money.map_or_else(|| "amount not known".to_owned(), Money::to_string),
    );
    page.add_labelled_value("payment", payment);
    let provider = format!(
        "{}, provider id {}, key {}",
        text_or_placeholder(record.provider.as_ref()),
        text_or_placeholder(record.provider_ref.as_ref()),
        text_or_placeholder(detail.provider_key.as_ref()),
    );
    page.add_labelled_value("provider", provider);
    if let Some(error) = detail.stored_error() {
        page.add_labelled_value("error", error.text_for_operator());
    }
    page.details(|page| {
        for (name, at) in [
            ("first use", record.first_key_use),
            ("last attempt", detail.last_attempt_at),
            ("created", Some(record.created_at)),
            ("changed", Some(record.changed_at)),
        ] {
            let time = at.map(|at| format_time_with_age(at, now));
            page.add_labelled_value(name, text_or_placeholder(time.as_ref()));
        }
        let response = detail.response_code.map(|code| code.to_string());
        page.add_labelled_value("response", response.as_deref().unwrap_or("none stored"));
    });
    if let Some(owner) = &record.owner {
        page.add_labelled_value("escalated", format!("to {owner}"));
    }
    for sibling in &detail.siblings {
        let message = format!(
            "{} {} {} under {}/{}, provider id {}",
            sibling.payment,
            sibling.status,
            text_or_placeholder(sibling.money.as_ref()),
            sibling.scope,
            sibling.key,
            text_or_placeholder(sibling.provider_ref.as_ref()),
        );
        page.add_labelled_value("same order", message);
    }
    if let Some(other) = &detail.ref_owner {
        let warning = format!("payment {other} has the same provider id");
        page.add_labelled_value("same charge", Text::toned(Tone::Critical, warning));
    }
}

fn next_step(
    record: &RecordWithHistory,
    decision: &Decision,
    verdict: Option<&SupportCaseVerdict>,
) -> (NextStep, String) {
    let request = record.open_resume_request();
    let mut advice = record.advice(decision.clone(), request, record.at);
    if let Some(verdict) = verdict {
        advice = verdict.advice(Some(advice));
    }
    let text = match advice.reason {
        Reason::Table(step) => Some(describe_next_step(&step)),
        Reason::OpenRequest => request.map(|request| describe_open_request(request, record.at)),
        Reason::Purchase => verdict.and_then(describe_purchase_step),
        // These come from the console's lookups in the background.
        Reason::EarlierLookup(_) | Reason::RepeatedPurchase(_) => None,
    };
    (
        advice.step,
        text.unwrap_or_else(|| describe_next_step(&decision.step)),
    )
}

fn describe_open_request(request: &ResumeRequest, now: Instant) -> String {
    let (number, until) = (
        request.number,
        time::format_time_dated_unless_today(request.not_after, now),
    );
    if request.is_retry() {
        return format!("wait. Retry request {number} is open until {until}.");
    }
    let task = request.service_task_text();
    format!("wait. Decision {number} is waiting for your service to {task}, until {until}.")
}

/// Adds what the console's page of the purchase shows above its timeline.
fn add_purchase(
    Purchase {
        case,
        verdict,
        language,
    }: Purchase<'_>,
    page: &mut Document,
) {
    let summary = PurchaseSummary::new(case, verdict);
    let reply = customer_reply_text(case, verdict, language);
    page.summary(|page| {
        purchase::add_overview(page, &summary, verdict);
        page.add_labelled_value("Reply", &reply);
        page.add_blank_line();
    });
    page.details(|page| {
        purchase::add_balance(page, &summary);
        page.add_section("Reply");
        page.add_quotation(&reply);
        page.add_section("The payment");
    });
}

fn format_time_with_age(at: Instant, now: Instant) -> String {
    let age = time::format_duration(time::age(at, now));
    format!("{} ({age} ago)", format_timestamp(at))
}

fn add_timeline_section(record_facts: &RecordWithHistory, page: &mut Document) {
    let Some(entries) = record_facts.timeline.value() else {
        page.add_paragraph(format!(
            "Timeline: NOT KNOWN ({})",
            record_facts
                .timeline
                .missing_value_reason()
                .unwrap_or("no response")
        ));
        return;
    };
    page.add_section("Timeline");
    let row = |entry: &TimelineEntry| {
        let more = [
            entry.detail.clone(),
            entry.money.as_ref().map(Money::to_string),
            entry.reference.clone(),
        ];
        let more = more.into_iter().flatten().collect::<Vec<_>>().join(" · ");
        vec![
            format_timestamp(entry.at),
            entry.lane.clone(),
            entry.what.clone(),
            more,
        ]
    };
    page.add_table(
        &["UTC", "source", "event", "details"],
        entries.iter().map(row).collect(),
    );
}

/// Describes the next recovery step in a sentence.
pub fn describe_next_step(step: &RecoveryStep) -> String {
    let title = action::recovery_step_title(step);
    match step {
        RecoveryStep::Refuse(refusal) => format!("{title}. {} {}", refusal.why, refusal.way_out),
        RecoveryStep::NothingToDo => format!("{title}."),
        RecoveryStep::LookUpFirst { why } => format!("{title}. {why}"),
        RecoveryStep::Wait { why, look_again } => {
            format!(
                "{title}. {why} Look it up again at {}.",
                time::format_time_of_day(*look_again)
            )
        }
        RecoveryStep::Adopt { charge } => {
            format!("{title}: {} {}.", charge.provider_ref, charge.money())
        }
        RecoveryStep::FinishAsFailed { charge, reason } => {
            format!(
                "{title}: the provider says {reason} ({}).",
                charge.provider_ref
            )
        }
        RecoveryStep::FinishAsReversed { charge } => {
            format!("{title}: {} was refunded.", charge.provider_ref)
        }
        RecoveryStep::Correct { charge, .. } => {
            format!(
                "{title}: {} {}. Needs approval.",
                charge.provider_ref,
                charge.money()
            )
        }
        RecoveryStep::LetRetry => {
            format!(
                "{title}: the service may charge the customer, using the same provider key. \
             Needs approval."
            )
        }
        RecoveryStep::FinishAsNotCharged => {
            format!("{title}: the provider never made a charge. Needs approval.")
        }
    }
}

fn describe_purchase_step(verdict: &SupportCaseVerdict) -> Option<String> {
    let next = verdict.purchase_step();
    if next == NextStep::Refund {
        let refunds = verdict.named_refunds().into_iter();
        let named: Vec<String> = refunds
            .map(|refund| format!("{} ({})", refund.charge, refund.money))
            .collect();
        return Some(format!("refund {} at the provider.", named.join(" and ")));
    }
    (next != NextStep::Nothing).then(|| format!("{}.", SupportNextStep::from(next).description()))
}
