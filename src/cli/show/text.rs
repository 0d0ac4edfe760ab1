//! Formats a record as text, to be read in a terminal or pasted into a ticket.

use crate::cli::format_timestamp;
use document::Document;
use guard::action;
use guard::record_history::RecordWithHistory;
use payments::calibration::LookUpCalibrationResult;
use payments::evidence::{
    AbsenceCertainty, ChargeOwner, ChargeStatusClass, DisputeState, LookupOutcome, ObservedCharge,
    RefundState,
};
use payments::money::Money;
use payments::record::{Lease, RecordDetail};
use payments::recovery::{Decision, RecoveryStep};
use payments::time::{self, Instant};
use payments::timeline::TimelineEntry;
use triage::case::SupportCase;
use triage::page::charges::{Advice, ChargeRow};
use triage::page::summary::{Amounts, PurchaseSummary};
use triage::reply::{ReplyLanguage, customer_reply_text};
use triage::verdict::{SupportCaseVerdict, SupportNextStep};

/// The placeholder for an unknown value.
const UNKNOWN_VALUE_PLACEHOLDER: &str = "-";

/// The purchase of a record, as far as its stored lookups show it.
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
    let detail = &record_facts.detail;
    let record = &detail.record;
    let now = record_facts.at;
    let mut page = Document::new(format!("{}  as of {}", record.id, format_timestamp(now)));
    let triage = purchase.map(|purchase| purchase.verdict);
    if let Some(purchase) = purchase {
        add_purchase(purchase, &mut page);
        page.add_section("The payment");
    }
    let mut field = |name: &str, value: String| page.add_labelled_value(name, value);
    let status = format!(
        "{}, recovery point {}, attempt {}",
        record.status,
        text_or_placeholder(record.recovery_point.as_ref()),
        record.attempt.map_or_else(
            || UNKNOWN_VALUE_PLACEHOLDER.to_owned(),
            |attempt| attempt.0.to_string()
        ),
    );
    field("record", status);
    field("lease", describe_lease(&record.lease, now));
    let order = text_or_placeholder(record.order.as_ref());
    match triage.and_then(|is| is.orders.first()?.order_code.as_ref()) {
        Some(code) if code.as_str() != order => field("order", format!("{code} (id {order})")),
        Some(_) | None => field("order", order),
    }
    let payment = format!(
        "{} {} {}",
        text_or_placeholder(record.payment.as_ref()),
        text_or_placeholder(record.payment_status.as_ref()),
        record
            .money
            .as_ref()
            .map_or_else(|| "amount not known".to_owned(), Money::to_string),
    );
    field("payment", payment);
    let provider = format!(
        "{}, provider id {}, key {}",
        text_or_placeholder(record.provider.as_ref()),
        text_or_placeholder(record.provider_ref.as_ref()),
        text_or_placeholder(detail.provider_key.as_ref()),
    );
    field("provider", provider);
    field("first use", format_time_with_age(record.first_key_use, now));
    field(
        "last attempt",
        format_time_with_age(detail.last_attempt_at, now),
    );
    field(
        "created",
        format_time_with_age(Some(record.created_at), now),
    );
    field(
        "changed",
        format_time_with_age(Some(record.changed_at), now),
    );
    field(
        "response",
        detail
            .response_code
            .map_or_else(|| "none stored".to_owned(), |code| code.to_string()),
    );
    if let Some(owner) = &record.owner {
        field("escalated", format!("to {owner}"));
    }
    for sibling in &detail.siblings {
        let message = format!(
            "{} {} {} under {}/{}, provider id {}",
            sibling.payment,
            sibling.status,
            sibling
                .money
                .as_ref()
                .map_or_else(|| UNKNOWN_VALUE_PLACEHOLDER.to_owned(), Money::to_string),
            sibling.scope,
            sibling.key,
            text_or_placeholder(sibling.provider_ref.as_ref()),
        );
        field("same order", message);
    }
    if let Some(other) = &detail.ref_owner {
        field(
            "same charge",
            format!("payment {other} has the same provider id"),
        );
    }
    add_provider_lookups_section(record_facts, &mut page);
    add_timeline_section(record_facts, &mut page);
    let next = next_step_text(record_facts, decision, triage);
    page.add_paragraph(format!("Next step: {next}"));
    page
}

fn next_step_text(
    record: &RecordWithHistory,
    decision: &Decision,
    verdict: Option<&SupportCaseVerdict>,
) -> String {
    let objection = record.objection_to_open_request(decision);
    if objection.is_none()
        && let Some(waiting) = record.resume_request_awaiting_service()
    {
        return format!(
            "wait. Decision {} is waiting for your service to {}, until {}.",
            waiting.number,
            waiting.service_task_text(),
            time::format_time_dated_unless_today(waiting.not_after, record.at)
        );
    }
    let step = objection.map_or_else(|| decision.step.clone(), RecoveryStep::Refuse);
    verdict
        .filter(|verdict| !verdict.is_better_explained_by(&step))
        .and_then(describe_purchase_step)
        .unwrap_or_else(|| describe_next_step(&step))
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
    page.add_paragraph(format!(
        "{}. {}",
        summary.state.to_uppercase(),
        summary.meaning
    ));
    for (name, sum) in summary.amounts.iter().flat_map(Amounts::named) {
        page.add_labelled_value(name, sum);
    }
    for why in summary.why.iter().map(String::as_str).chain(summary.doubt) {
        page.add_paragraph(why);
    }
    if let Some(charges) = summary.charges.filter(|charges| !charges.is_empty()) {
        let row = |row: ChargeRow| {
            let advice = row.advice.map_or("", Advice::label).to_owned();
            vec![advice, row.id, row.amount, row.when, row.status, row.ours]
        };
        let heads = ["", "charge", "amount", "UTC", "status", "ours"];
        page.add_table(&heads, charges.into_iter().map(row).collect());
    }
    page.add_section("Reply");
    page.add_quotation(customer_reply_text(case, verdict, language));
}

fn text_or_placeholder<T: ToString>(value: Option<&T>) -> String {
    value.map_or_else(|| UNKNOWN_VALUE_PLACEHOLDER.to_owned(), T::to_string)
}

fn format_time_with_age(instant: Option<Instant>, now: Instant) -> String {
    instant.map_or_else(
        || UNKNOWN_VALUE_PLACEHOLDER.to_owned(),
        |instant| {
            format!(
                "{} ({} ago)",
                format_timestamp(instant),
                time::format_duration(time::age(instant, now))
            )
        },
    )
}

fn describe_lease(lease: &Lease, now: Instant) -> String {
    let holder = text_or_placeholder(lease.holder.as_ref());
    match lease.until {
        None => UNKNOWN_VALUE_PLACEHOLDER.to_owned(),
        Some(until) if lease.is_live(now) => {
            format!(
                "LIVE until {}, held by {holder}",
                time::format_time_dated_unless_today(until, now)
            )
        }
        Some(until) => format!(
            "expired at {} (was held by {holder})",
            time::format_time_dated_unless_today(until, now)
        ),
    }
}

fn add_provider_lookups_section(record_facts: &RecordWithHistory, page: &mut Document) {
    let all = &record_facts.evidence;
    let now = record_facts.at;
    if all.is_empty() {
        page.add_paragraph("Evidence: none. No lookup is stored.");
        return;
    }
    page.add_section("Evidence, newest first");
    for one in all {
        let stored = one
            .id
            .map_or_else(|| "not stored".to_owned(), |id| id.to_string());
        let (at, age) = (
            time::format_time_dated_unless_today(one.started_at, now),
            time::format_duration(time::age(one.started_at, now)),
        );
        let mut message = format!(
            "{} by {}, {age} ago, {stored}",
            one.outcome.as_str(),
            one.provider
        );
        if let Some(disputed) = &one.disputed {
            message = format!("{message}; DISPUTED by {disputed}");
        }
        page.add_labelled_value(&at, message);
        if let Some(calibration) = one
            .provider_calibration_result()
            .filter(|state| *state != LookUpCalibrationResult::Confirmed)
        {
            page.add_labelled_value(
                "",
                format!(
                    "the provider account is not confirmed: {}",
                    calibration.describe()
                ),
            );
        }
        match &one.outcome {
            LookupOutcome::Found { observed, .. } => {
                for charge in observed {
                    page.add_labelled_value("", describe_found_charge(charge));
                    for detail in charge_detail_lines(charge, &record_facts.detail) {
                        page.add_labelled_value("", format!("  {detail}"));
                    }
                }
            }
            LookupOutcome::NotFound {
                absence: AbsenceCertainty::Consistent,
                why,
            } => {
                page.add_labelled_value("", format!("reliable result: {why}"));
            }
            LookupOutcome::NotFound {
                absence: AbsenceCertainty::MayHaveMissed,
                why,
            } => {
                page.add_labelled_value(
                    "",
                    format!("this lookup does not prove that there is no charge: {why}"),
                );
            }
            LookupOutcome::Unreachable { why, .. } => page.add_labelled_value("", why),
        }
    }
}

fn describe_found_charge(charge: &ObservedCharge) -> String {
    format!(
        "{} {} ({}) {}, key {}, our reference {}",
        charge.provider_ref,
        charge.class,
        charge.raw,
        charge.money(),
        text_or_placeholder(charge.provider_key.as_ref()),
        text_or_placeholder(charge.reference.as_ref()),
    )
}

/// Returns further details of a charge, one per line.
fn charge_detail_lines(charge: &ObservedCharge, detail: &RecordDetail) -> Vec<String> {
    let details = &charge.details;
    let mut lines = details.caveats.clone();
    if charge.determine_charge_owner(detail) == ChargeOwner::Unnamed {
        lines.push("unattributed: no id links this charge to this payment".to_owned());
    }
    if let (ChargeStatusClass::Authorised, Some(expiry)) = (charge.class, details.hold_expires_at) {
        lines.push(format!(
            "the authorisation hold expires at {}",
            format_timestamp(expiry)
        ));
    }
    lines.extend(
        details
            .declined_because
            .iter()
            .map(|why| format!("declined: {why}")),
    );
    lines.extend(details.dispute.map(|state| {
        match state {
            DisputeState::Open => "the dispute is open",
            DisputeState::Won => "the dispute was won",
            DisputeState::Lost => "the dispute was lost",
        }
        .to_owned()
    }));
    lines.extend(details.refunds.iter().map(|refund| {
        let amount = refund
            .amount
            .map(|minor| Money::new(minor, &charge.money.currency));
        let state = match refund.state {
            RefundState::Pending => "is not final",
            RefundState::Succeeded => "succeeded",
            RefundState::Failed => "FAILED",
        };
        let id = text_or_placeholder(refund.provider_ref.as_ref());
        format!(
            "refund {id} of {} {state}",
            text_or_placeholder(amount.as_ref())
        )
    }));
    lines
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
    if next == SupportNextStep::RefundOne {
        let refunds = verdict.named_refunds().into_iter();
        let named: Vec<String> = refunds
            .map(|refund| format!("{} ({})", refund.charge, refund.money))
            .collect();
        return Some(format!("refund {} at the provider.", named.join(" and ")));
    }
    (next != SupportNextStep::TellCustomer).then(|| format!("{}.", next.description()))
}
