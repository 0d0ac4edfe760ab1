//! A record's lease and its lookups, as the console and `unstuck show` describe them.

use std::cmp::Reverse;

use crate::{Document, Text, Tone};
use guard::record_history::RecordWithHistory;
use payments::balance::ChargeOwner;
use payments::evidence::{
    AbsenceCertainty, ChargeStatusClass, DisputeState, Evidence, LookUpCalibrationResult,
    LookupOutcome, ObservedCharge, RefundState,
};
use payments::ids::EvidenceId;
use payments::ids::Holder;
use payments::money::Money;
use payments::record::{Lease, RecordDetail};
use payments::time::{self, Instant, format_timestamp};

/// The placeholder for an unknown value.
const UNKNOWN_VALUE_PLACEHOLDER: &str = "-";

pub fn text_or_placeholder<T: ToString>(value: Option<&T>) -> String {
    value.map_or_else(|| UNKNOWN_VALUE_PLACEHOLDER.to_owned(), T::to_string)
}

pub fn describe_lease(lease: &Lease, now: Instant) -> String {
    let holder = lease.holder.as_ref().map_or("nobody", Holder::as_str);
    match lease.until {
        None if lease.holder.is_some() => format!("{holder}, expiry not known"),
        None => UNKNOWN_VALUE_PLACEHOLDER.to_owned(),
        Some(until) if lease.is_live(now) => {
            format!(
                "LIVE until {}, held by {holder}",
                time::format_time_dated_unless_today(until, now)
            )
        }
        Some(until) => {
            let age = time::format_duration(time::age(until, now));
            format!("{holder}, expired {age} ago")
        }
    }
}

/// Adds the lookups at the provider, newest first, with the charges that each one found. Their ids are written as
/// `unstuck audit dispute` takes them.
pub fn add_lookups(page: &mut Document, record: &RecordWithHistory, now: Instant) {
    add_named_lookups(page, record, now, |id| id.to_string());
}

pub fn add_named_lookups(
    page: &mut Document,
    record: &RecordWithHistory,
    now: Instant,
    name: fn(EvidenceId) -> String,
) {
    let mut lookups: Vec<&Evidence> = record.evidence.iter().collect();
    lookups.sort_by_key(|lookup| Reverse((lookup.started_at, lookup.id)));
    for lookup in lookups {
        let at = time::format_time_dated_unless_today(lookup.started_at, now);
        page.add_labelled_value(&at, describe_lookup(lookup, now, name));
        for line in lookup_result_lines(lookup, &record.detail) {
            page.add_labelled_value("", line);
        }
    }
}

fn describe_lookup(lookup: &Evidence, now: Instant, name: fn(EvidenceId) -> String) -> Text {
    let stored = lookup.id.map_or_else(|| "not stored".to_owned(), name);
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
