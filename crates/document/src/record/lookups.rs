//! A record's lookups at the provider, newest first, with the charges that each one found.

use std::cmp::Reverse;

use crate::{Document, INDENT, Text, Tone};
use guard::record_history::{RecordWithHistory, UNSTORED_LOOK_UP_ID};
use payments::balance::ChargeOwner;
use payments::evidence::{
    AbsenceCertainty, ChargeStatusClass, DisputeState, Evidence, LookUpCalibrationResult,
    LookupOutcome, ObservedCharge, RefundState,
};
use payments::money::Money;
use payments::record::RecordDetail;
use payments::time::{self, Instant, format_timestamp};

pub(super) fn add(page: &mut Document, record: &RecordWithHistory, now: Instant) {
    page.add_section("Provider lookups");
    if record.evidence.is_empty() {
        page.add_item(INDENT, Text::faint("No lookup is stored."));
    }
    let mut lookups: Vec<&Evidence> = record.evidence.iter().collect();
    lookups.sort_by_key(|lookup| Reverse((lookup.started_at, lookup.id)));
    for lookup in lookups {
        let at = time::format_time_dated_unless_today(lookup.started_at, now);
        let lead = format!("{INDENT}{at:<14} ");
        page.add_item(Text::faint(&lead), describe_lookup(lookup, now));
        for line in lookup_result_lines(lookup, &record.detail) {
            page.add_item(" ".repeat(lead.len()), line);
        }
    }
}

fn text_or_placeholder<T: ToString>(value: Option<&T>) -> String {
    value.map_or_else(|| "-".to_owned(), T::to_string)
}

/// The lookup's id is written as `unstuck audit dispute` takes it.
fn describe_lookup(lookup: &Evidence, now: Instant) -> Text {
    let stored = match lookup.id {
        Some(id) if id != UNSTORED_LOOK_UP_ID => id.to_string(),
        Some(_) | None => "not stored".to_owned(),
    };
    let age = time::format_duration(time::age(lookup.started_at, now));
    let tone = match lookup.outcome {
        LookupOutcome::Found { .. } => Tone::Plain,
        LookupOutcome::NotFound { .. } | LookupOutcome::Unreachable { .. } => Tone::Unknown,
    };
    let disputed = lookup
        .disputed
        .iter()
        .map(|by| format!("; DISPUTED by {by}"));
    Text::strong(tone, lookup.label())
        + format!(" by {}, {age} ago, {stored}", lookup.provider)
        + Text::toned(Tone::Unknown, disputed.collect::<String>())
}

fn lookup_result_lines(lookup: &Evidence, detail: &RecordDetail) -> Vec<String> {
    let mut lines = Vec::new();
    if let Some(calibration) = lookup.provider_calibration_result()
        && calibration != LookUpCalibrationResult::Confirmed
    {
        let why = calibration.describe();
        lines.push(format!("the provider account is not confirmed: {why}"));
    }
    match &lookup.outcome {
        LookupOutcome::Found { observed, .. } => {
            for charge in observed {
                lines.push(describe_found_charge(charge));
                let details = charge_detail_lines(charge, detail).into_iter();
                lines.extend(details.map(|line| format!("  {line}")));
            }
        }
        LookupOutcome::NotFound { absence, why } => lines.push(match absence {
            AbsenceCertainty::Consistent => format!("reliable result: {why}"),
            AbsenceCertainty::MayHaveMissed => {
                format!("this lookup does not prove that there is no charge: {why}")
            }
        }),
        LookupOutcome::Unreachable { why, .. } => lines.push(why.clone()),
    }
    let mut asked = format!("asked by {}", lookup.operator);
    let steps = lookup.steps.iter();
    let requests: Vec<&str> = steps
        .filter_map(|step| step.request_id.as_deref())
        .collect();
    if !requests.is_empty() {
        asked = format!("{asked}; the provider's request id {}", requests.join(", "));
    }
    lines.push(asked);
    lines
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
    lines.push(match charge.determine_charge_owner(detail) {
        ChargeOwner::ThisPayment => "ours: has our key, payment id or provider id".to_owned(),
        ChargeOwner::ThisOrder => {
            "same order, other key: cannot mark this payment as paid".to_owned()
        }
        ChargeOwner::Another { theirs } => format!("not ours: belongs to {theirs}"),
        ChargeOwner::Contested { ours, theirs } => {
            format!("has our {ours}, but belongs to {theirs}")
        }
        ChargeOwner::Unnamed => "unattributed: no id links this charge to this payment".to_owned(),
    });
    if charge.money.refunded.is_some_and(|minor| minor != 0) {
        lines.push("REFUNDED in full or in part".to_owned());
    } else if !details.refund_visibility.is_shown() {
        lines.push("refunds NOT KNOWN".to_owned());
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
