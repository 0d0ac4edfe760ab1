//! A record's timeline table and its provider look-ups.

use crate::place::TimeFormat;
use crate::ui::widgets::rows::not_known;
use crate::ui::{Line, Role};
use crate::world::World;
use payments::evidence::{ChargeOwner, Evidence, LookupOutcome, Observed};
use payments::ids::RecordId;
use payments::record::{Record, RecordDetail, RecoveryPoint};
use payments::text::safe_value;
use payments::text::wide::{Align, Keep, fit};
use payments::time::{Instant, Now, age, clock, format_duration};

/// Returns the events, oldest first, followed by the steps that were not reached.
pub fn timeline_lines(world: &World, id: &RecordId) -> Vec<Line> {
    let Some(facts) = world.records.get(id) else {
        return vec![match world.trouble_of(id) {
            Some(why) => not_known("the timeline", why),
            None => Line::new(Role::Dim, "   reading…"),
        }];
    };
    let Some(entries) = facts.timeline.value() else {
        return vec![not_known(
            "the timeline",
            facts.timeline.why_not().unwrap_or_default(),
        )];
    };
    let charset = world.setup.look.charset();
    let (happened, failed, not_reached) = world.setup.look.glyphs.steps;
    let start = entries.first().map(|e| e.at);
    let rows = entries.iter().map(|entry| {
        let (mark, role) = if entry.is_error() {
            (failed, Role::Caution)
        } else {
            (happened, Role::Normal)
        };
        let when = stamp(world, entry.at, start);
        let lane = fit(&entry.lane, 10, Align::Left, Keep::Start, charset);
        let mut line = Line::new(role, format!(" {mark} "))
            .and(Role::Dim, when)
            .and(Role::Heading, format!(" {lane} "));
        line.push(role, safe_value(&entry.what).into_owned());
        if let Some(money) = &entry.money {
            line.push(
                Role::Normal,
                format!("  {}", safe_value(&money.to_string())),
            );
        }
        if let Some(detail) = &entry.detail {
            line.push(Role::Normal, format!("  {}", safe_value(detail)));
        }
        // The record's own ids are not repeated on every line.
        if let Some(reference) = entry
            .reference
            .as_ref()
            .filter(|r| !is_about(&facts.detail.record, r))
        {
            line.push(Role::Dim, format!("  {}", safe_value(reference)));
        }
        line
    });
    let mut lines = vec![Line::new(Role::Heading, " TIMELINE (UTC)")];
    lines.extend(rows);
    for step in missing(facts.detail.record.recovery_point.as_ref()) {
        let text = format!(
            " {not_reached} {:<20} {:<10} {step}: not reached",
            "--:--:--", "?"
        );
        lines.push(Line::new(Role::Dim, text));
    }
    lines
}

fn missing(point: Option<&RecoveryPoint>) -> &'static [&'static str] {
    match point {
        Some(RecoveryPoint::Created) => &["provider_called", "charged", "done"],
        Some(RecoveryPoint::ProviderCalled) => &["charged", "done"],
        Some(RecoveryPoint::Charged) => &["done"],
        Some(RecoveryPoint::Done | RecoveryPoint::Unrecognised(_)) | None => &[],
    }
}

/// Whether an id is the record's own key, payment or order.
fn is_about(record: &Record, id: &str) -> bool {
    id == record.id.key.as_str()
        || record.payment.as_ref().is_some_and(|p| p.as_str() == id)
        || record.order.as_ref().is_some_and(|o| o.as_str() == id)
}

fn stamp(world: &World, at: Instant, start: Option<Instant>) -> String {
    let after = start.map_or_else(String::new, |start| {
        let tenths = at.signed_duration_since(start).num_milliseconds() / 100;
        // Show tenths of a second in the first minute, where the order of events matters most.
        if (0..600).contains(&tenths) {
            format!("+{}.{}s", tenths / 10, tenths % 10)
        } else {
            format!("+{}", format_duration(age(start, at)))
        }
    });
    match world.zone {
        TimeFormat::Ages => format!("{:<12}{:>8}", at.format("%H:%M:%S%.3f"), after),
        TimeFormat::Utc => format!("{:<20}", at.format("%m-%dT%H:%M:%S%.3f")),
    }
}

/// One charge that a look-up found, and whose it is.
fn charge_line(hit: &Observed, detail: &RecordDetail) -> Line {
    let owner = match hit.owner(detail) {
        ChargeOwner::ThisPayment => "ours: has our key, payment id or provider id".to_owned(),
        ChargeOwner::ThisOrder => {
            "same order, other key: cannot mark this payment as paid".to_owned()
        }
        ChargeOwner::Another { theirs } => format!("not ours: belongs to {theirs}"),
        ChargeOwner::Contested { ours, theirs } => {
            format!("has our {ours}, but belongs to {theirs}")
        }
        ChargeOwner::Unnamed => "may be ours: has no identifying reference".to_owned(),
    };
    let no_refund = if hit.details.refund_visibility.is_shown() {
        "not refunded"
    } else {
        "refunds NOT KNOWN"
    };
    let back = hit
        .money
        .refunded
        .filter(|m| *m != 0)
        .map_or(no_refund, |_| "REFUNDED");
    let (name, class, raw, money) = (&hit.provider_ref, hit.class, &hit.raw, hit.money());
    Line::plain(
        safe_value(&format!(
            "     {name}  {class} ({raw})  {money}  {back}  {owner}"
        ))
        .into_owned(),
    )
}

/// Returns the look-ups, newest first, with the charges that each one found.
pub fn provider_lines(world: &World, id: &RecordId, now: Now) -> Vec<Line> {
    let Some(facts) = world.records.get(id) else {
        return Vec::new();
    };
    let at = world.db_now(now);
    let mut all: Vec<&Evidence> = facts.evidence.iter().collect();
    all.sort_by_key(|e| std::cmp::Reverse((e.started_at, e.id)));
    if all.is_empty() {
        let text = match world.state_of(&facts.detail.record) {
            Some(_) => "  was asked in the background. Press l to see its response.",
            None => "  has not been asked yet. Press l to look up this record.",
        };
        return vec![Line::new(Role::Heading, " THE PROVIDER").and(Role::Dim, text)];
    }
    let mut lines = vec![Line::new(Role::Heading, " PROVIDER LOOK-UPS")];
    for evidence in all {
        // The id is what `unstuck audit dispute` takes.
        let name = evidence
            .id
            .map_or_else(|| "not stored".to_owned(), |id| id.to_string());
        lines.push(
            Line::plain(format!("   {} ", clock(evidence.started_at)))
                .and(role_of(evidence), evidence.outcome.as_str())
                .and(
                    Role::Dim,
                    format!(
                        "  {} asked by {}, {name}, {} old",
                        evidence.provider,
                        evidence.operator,
                        format_duration(age(evidence.started_at, at))
                    ),
                ),
        );
        let requests: Vec<&str> = evidence
            .steps
            .iter()
            .filter_map(|step| step.request_id.as_deref())
            .collect();
        if !requests.is_empty() {
            lines.push(
                Line::new(Role::Dim, "     the provider's request id ").then(requests.join(", ")),
            );
        }
        if let Some(disputed) = &evidence.disputed {
            lines.push(Line::new(
                Role::Unknown,
                format!("     DISPUTED by {}", safe_value(disputed)),
            ));
        }
        match &evidence.outcome {
            LookupOutcome::Found { observed, .. } => {
                lines.extend(observed.iter().map(|hit| charge_line(hit, &facts.detail)));
            }
            LookupOutcome::NotFound { why, .. } => {
                lines.push(Line::plain(format!(
                    "     {}. This alone does not prove that there was no charge.",
                    safe_value(why)
                )));
            }
            LookupOutcome::Unreachable { why, .. } => {
                lines.push(Line::plain(format!(
                    "     {}. No conclusion can be drawn.",
                    safe_value(why)
                )));
            }
        }
    }
    lines
}

fn role_of(evidence: &Evidence) -> Role {
    match &evidence.outcome {
        LookupOutcome::Found { .. } => Role::Info,
        LookupOutcome::NotFound { .. } | LookupOutcome::Unreachable { .. } => Role::Unknown,
    }
}
