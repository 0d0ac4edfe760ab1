//! Formats a record as text, to be read in a terminal or pasted into a ticket.

use crate::cli::stamp;
use guard::action;
use guard::record_facts::RecordFacts;
use payments::calibration::Calibration;
use payments::evidence::{
    Absence, ChargeOwner, Class, DisputeState, LookupOutcome, Observed, RefundState,
};
use payments::money::Money;
use payments::record::{Lease, RecordDetail};
use payments::recovery::{Decision, Step};
use payments::text::page::Page;
use payments::time::{self, Instant};
use payments::timeline::TimelineEntry;
use triage::verdict::Triage;

/// The placeholder for an unknown value.
const NOTHING: &str = "-";

/// Returns the whole page. The next step comes last, so that it stays on the screen.
pub fn page(record_facts: &RecordFacts, decision: &Decision, triage: Option<&Triage>) -> Page {
    let detail = &record_facts.detail;
    let record = &detail.record;
    let now = record_facts.at;
    let mut page = Page::new(format!("{}  as of {}", record.id, stamp(now)));
    let mut field = |name: &str, value: String| page.fact(name, value);
    let status = format!(
        "{}, recovery point {}, attempt {}",
        record.status,
        or_nothing(record.recovery_point.as_ref()),
        record
            .attempt
            .map_or_else(|| NOTHING.to_owned(), |attempt| attempt.0.to_string()),
    );
    field("record", status);
    field("lease", lease(&record.lease, now));
    let order = or_nothing(record.order.as_ref());
    match triage.and_then(|is| is.orders.first()?.order_code.as_ref()) {
        Some(code) if code.as_str() != order => field("order", format!("{code} (id {order})")),
        Some(_) | None => field("order", order),
    }
    let payment = format!(
        "{} {} {}",
        or_nothing(record.payment.as_ref()),
        or_nothing(record.payment_status.as_ref()),
        record
            .money
            .as_ref()
            .map_or_else(|| "amount not known".to_owned(), Money::to_string),
    );
    field("payment", payment);
    let provider = format!(
        "{}, provider id {}, key {}",
        or_nothing(record.provider.as_ref()),
        or_nothing(record.provider_ref.as_ref()),
        or_nothing(detail.provider_key.as_ref()),
    );
    field("provider", provider);
    field("first use", at(record.first_key_use, now));
    field("last attempt", at(detail.last_attempt_at, now));
    field("created", at(Some(record.created_at), now));
    field("changed", at(Some(record.changed_at), now));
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
                .map_or_else(|| NOTHING.to_owned(), Money::to_string),
            sibling.scope,
            sibling.key,
            or_nothing(sibling.provider_ref.as_ref()),
        );
        field("same order", message);
    }
    if let Some(other) = &detail.ref_owner {
        field(
            "same charge",
            format!("payment {other} has the same provider id"),
        );
    }
    evidence(record_facts, &mut page);
    timeline(record_facts, &mut page);
    let next = record_facts.waiting_decision().map_or_else(
        || step(&decision.step),
        |waiting| {
            format!(
                "wait. Decision {} is waiting for your service to {}, until {}.",
                waiting.number,
                waiting.task(),
                time::dated(waiting.not_after, now)
            )
        },
    );
    page.text(format!("Next step: {next}"));
    page
}

fn or_nothing<T: ToString>(value: Option<&T>) -> String {
    value.map_or_else(|| NOTHING.to_owned(), T::to_string)
}

fn at(instant: Option<Instant>, now: Instant) -> String {
    instant.map_or_else(
        || NOTHING.to_owned(),
        |instant| {
            format!(
                "{} ({} ago)",
                stamp(instant),
                time::format_duration(time::age(instant, now))
            )
        },
    )
}

fn lease(lease: &Lease, now: Instant) -> String {
    let holder = or_nothing(lease.holder.as_ref());
    match lease.until {
        None => NOTHING.to_owned(),
        Some(until) if lease.is_live(now) => {
            format!("LIVE until {}, held by {holder}", time::dated(until, now))
        }
        Some(until) => format!(
            "expired at {} (was held by {holder})",
            time::dated(until, now)
        ),
    }
}

fn evidence(record_facts: &RecordFacts, page: &mut Page) {
    let all = &record_facts.evidence;
    let now = record_facts.at;
    if all.is_empty() {
        page.text("Evidence: none. No look-up is stored.");
        return;
    }
    page.section("Evidence, newest first");
    for one in all {
        let stored = one
            .id
            .map_or_else(|| "not stored".to_owned(), |id| id.to_string());
        let (at, age) = (
            time::dated(one.started_at, now),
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
        page.fact(&at, message);
        if let Some(calibration) = one
            .calibration()
            .filter(|state| *state != Calibration::Confirmed)
        {
            page.fact(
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
                    page.fact("", hit(charge));
                    for detail in details(charge, &record_facts.detail) {
                        page.fact("", format!("  {detail}"));
                    }
                }
            }
            LookupOutcome::NotFound {
                absence: Absence::Consistent,
                why,
            } => {
                page.fact("", format!("reliable result: {why}"));
            }
            LookupOutcome::NotFound {
                absence: Absence::MayHaveMissed,
                why,
            } => {
                page.fact(
                    "",
                    format!("this look-up does not prove that there is no charge: {why}"),
                );
            }
            LookupOutcome::Unreachable { why, .. } => page.fact("", why),
        }
    }
}

fn hit(charge: &Observed) -> String {
    format!(
        "{} {} ({}) {}, key {}, our reference {}",
        charge.provider_ref,
        charge.class,
        charge.raw,
        charge.money(),
        or_nothing(charge.provider_key.as_ref()),
        or_nothing(charge.reference.as_ref()),
    )
}

/// Returns further details of a charge, one per line.
fn details(charge: &Observed, detail: &RecordDetail) -> Vec<String> {
    let details = &charge.details;
    let mut lines = details.caveats.clone();
    if charge.owner(detail) == ChargeOwner::Unnamed {
        lines.push("unattributed: no id links this charge to this payment".to_owned());
    }
    if let (Class::Authorised, Some(expiry)) = (charge.class, details.hold_expires_at) {
        lines.push(format!(
            "the authorisation hold expires at {}",
            stamp(expiry)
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
        let id = or_nothing(refund.provider_ref.as_ref());
        format!("refund {id} of {} {state}", or_nothing(amount.as_ref()))
    }));
    lines
}

fn timeline(record_facts: &RecordFacts, page: &mut Page) {
    let Some(entries) = record_facts.timeline.value() else {
        page.text(format!(
            "Timeline: NOT KNOWN ({})",
            record_facts.timeline.why_not().unwrap_or("no response")
        ));
        return;
    };
    page.section("Timeline");
    let row = |entry: &TimelineEntry| {
        let more = [
            entry.detail.clone(),
            entry.money.as_ref().map(Money::to_string),
            entry.reference.clone(),
        ];
        let more = more.into_iter().flatten().collect::<Vec<_>>().join(" · ");
        vec![
            stamp(entry.at),
            entry.lane.clone(),
            entry.what.clone(),
            more,
        ]
    };
    page.table(
        &["UTC", "source", "event", "details"],
        entries.iter().map(row).collect(),
    );
}

/// Describes the next step in a sentence.
pub fn step(step: &Step) -> String {
    let title = action::resume_title(step);
    match step {
        Step::Refuse(refusal) => format!("{title}. {} {}", refusal.why, refusal.way_out),
        Step::NothingToDo => format!("{title}."),
        Step::LookUpFirst { why } => format!("{title}. {why}"),
        Step::Wait { why, look_again } => {
            format!(
                "{title}. {why} Look it up again at {}.",
                time::clock(*look_again)
            )
        }
        Step::Adopt { charge } => {
            format!("{title}: {} {}.", charge.provider_ref, charge.money())
        }
        Step::FinishAsFailed { charge, reason } => {
            format!(
                "{title}: the provider says {reason} ({}).",
                charge.provider_ref
            )
        }
        Step::FinishAsReversed { charge } => {
            format!("{title}: {} was refunded.", charge.provider_ref)
        }
        Step::LetRetry => {
            format!(
                "{title}: the service may charge the customer, using the same provider key. \
             Needs approval."
            )
        }
        Step::FinishAsNotCharged => {
            format!("{title}: the provider never made a charge. Needs approval.")
        }
    }
}
