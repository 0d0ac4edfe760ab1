//! The facts of a record: ids, lease, version; and everything raw, for `t`.

use std::cmp::Ordering;

use super::summary::{key_left, lease, state_without_look_up};
use crate::ui::{Line, Role};
use crate::world::World;
use monitor::cause;
use payments::ids::RecordId;
use payments::record::{Record, RecordStatus, RecoveryPoint};
use payments::text::safe_value;
use payments::time::Now;
use payments::time::{clock, dated};
use triage::verdict::Triage;

/// Returns the record's progress and its most used ids.
pub fn short_lines(
    world: &World,
    id: &RecordId,
    answer: Option<&Triage>,
    width: usize,
    now: Now,
) -> Vec<Line> {
    let Some(record) = world.record(id) else {
        return Vec::new();
    };
    let or = |text: Option<String>| text.unwrap_or_else(|| "not known".into());
    let fact = |name: &str, value: String| {
        Line::new(Role::Dim, format!("{name} ")).then(format!("{value}   "))
    };
    let whose = match world.customer_of(record) {
        Some(customer) => fact("customer", customer.to_owned()),
        None => fact(
            "payment",
            or(record.payment.as_ref().map(ToString::to_string)),
        ),
    };
    let order = fact("order", or(world.order_number_of(record))).join(whose);
    let key = fact("provider remembers the key for", window(world, id, now));
    let mut lines = match (progress(record), width >= WIDE) {
        (Some([marks, names]), true) => vec![
            marks.then("      ").join(order),
            names.then("      ").join(key),
        ],
        (Some([marks, names]), false) => {
            vec![
                marks,
                names,
                Line::plain("   ").join(order),
                Line::plain("   ").join(key),
            ]
        }
        (None, _) if !world.has_records() => vec![Line::plain("   ").join(order)],
        (None, _) => vec![Line::plain("   ").join(order).join(key)],
    };
    let attempt = record
        .attempt
        .map(|attempt| ("attempt", attempt.0.to_string()));
    let tries = attempt.into_iter().chain([
        ("last error", last_error(world, id)),
        ("next automatic try", next_try(world, now)),
    ]);
    if record.status != RecordStatus::Done && world.has_records() {
        lines.push(tries.fold(Line::plain("   "), |line, (name, value)| {
            line.join(fact(name, value))
        }));
    }
    lines.extend(links(world, id).map(|(name, link)| Line::plain("   ").join(fact(name, link))));
    lines.extend(crate::dashboard::lines(&crate::dashboard::of_record(
        world, id,
    )));
    // The verdict does not know what the background has found out.
    let answer = answer.filter(|_| state_without_look_up(world, record).is_none());
    lines.extend(answer.map(|is| {
        Line::new(Role::Dim, "   for the customer: ").then(format!(
            "{}, confidence {}",
            is.verdict.as_str(),
            is.confidence.as_str()
        ))
    }));
    lines
}

/// The team's links for which the record has every value, by name.
pub fn links<'w>(world: &'w World, id: &'w RecordId) -> impl Iterator<Item = (&'w String, String)> {
    world
        .setup
        .team
        .links
        .iter()
        .filter_map(|(name, link)| Some((name, link.to(world.record(id)?)?)))
}

fn last_error(world: &World, id: &RecordId) -> String {
    let facts = world.records.get(id);
    let Some((timeline, read_at)) =
        facts.and_then(|facts| Some((facts.timeline.value()?, facts.at)))
    else {
        return "not known".into();
    };
    let last = timeline
        .iter()
        .rfind(|entry| entry.lane != "operator" && entry.is_error());
    last.map_or_else(
        || "none stored".into(),
        |entry| format!("{} at {}", entry.what, dated(entry.at, read_at)),
    )
}

/// Returns the next run of the service's recoverer, if the service reports it.
fn next_try(world: &World, now: Now) -> String {
    let Some(snapshot) = world.snapshot() else {
        return "not known".into();
    };
    match (
        cause::recoverer_switched_off(snapshot),
        snapshot
            .recoverer
            .value()
            .and_then(|recoverer| recoverer.next_at),
    ) {
        (Some(_), _) => "none, the recoverer is off".into(),
        (None, Some(at)) if at < world.db_now(now) => {
            format!("was due at {}", dated(at, world.db_now(now)))
        }
        (None, next) => next.map_or_else(|| "not known".into(), clock),
    }
}

/// The minimum width at which the ids are shown beside the progress line.
const WIDE: usize = 110;

/// Draws the steps of a payment, and marks the completed ones and the current one.
fn progress(record: &Record) -> Option<[Line; 2]> {
    use RecoveryPoint as P;
    let here = match record.recovery_point.as_ref()? {
        P::Created => 0,
        P::ProviderCalled => 1,
        P::Charged => 2,
        P::Done => 3,
        P::Unrecognised(_) => return None,
    };
    let (mut marks, mut names) = (Line::plain("   "), Line::plain("   "));
    for (place, name) in ["created", "provider called", "charged", "done"]
        .into_iter()
        .enumerate()
    {
        let role = if place == here && here < 3 {
            Role::Caution
        } else if place <= here {
            Role::Normal
        } else {
            Role::Dim
        };
        let mark = match place.cmp(&here) {
            Ordering::Less => "●",
            Ordering::Equal if here == 3 => "●",
            Ordering::Equal => "◉",
            Ordering::Greater => "○",
        };
        marks.push(role, mark);
        if place < 3 {
            let (line, role) = if place < here {
                ("━", Role::Normal)
            } else {
                ("╌", Role::Dim)
            };
            marks.push(role, line.repeat(name.len() + 2));
        } else {
            marks.push(Role::Normal, " ".repeat(name.len() - 1));
        }
        names.push(
            role,
            if place < 3 {
                format!("{name}   ")
            } else {
                name.to_owned()
            },
        );
    }
    Some([marks, names])
}

fn window(world: &World, id: &RecordId, now: Now) -> String {
    let Some(record) = world.record(id) else {
        return "NOT KNOWN".into();
    };
    match key_left(world, record, now).as_str() {
        "?" => "NOT KNOWN: the provider's key retention or the key's first use is unknown".into(),
        "expired" => "no longer (it has expired)".into(),
        left => format!("{left} more"),
    }
}

pub fn fact_lines(world: &World, id: &RecordId, now: Now) -> Vec<Line> {
    let Some(record) = world.record(id) else {
        return Vec::new();
    };
    let at = world.db_now(now);
    let facts = world.records.get(id);
    let or = |text: Option<String>| text.unwrap_or_else(|| "not known".into());
    let fact = |name: &str, value: String| {
        Line::new(Role::Dim, format!("   {name:<12} ")).then(safe_value(&value).into_owned())
    };
    let mut lines = vec![
        fact(
            "payment",
            or(record.payment.as_ref().map(ToString::to_string)),
        ),
        fact("order", or(world.order_number_of(record))),
        fact("amount", or(record.money.as_ref().map(ToString::to_string))),
        fact(
            "provider",
            or(record.provider.as_ref().map(ToString::to_string)),
        ),
        fact(
            "provider id",
            record
                .provider_ref
                .as_ref()
                .map_or_else(|| "none stored".into(), ToString::to_string),
        ),
    ];
    if world.has_records() {
        let point = record.recovery_point.as_ref().map(ToString::to_string);
        lines.extend([
            fact("scope", record.id.scope.to_string()),
            fact("key", record.id.key.to_string()),
            fact("stuck at", or(point)),
            fact("lease", lease(record, at)),
            fact("attempt", or(record.attempt.map(|a| a.0.to_string()))),
            fact("key kept for", window(world, id, now)),
        ]);
    }
    let Some(facts) = facts else { return lines };
    let detail = &facts.detail;
    let stored = [
        (
            "provider key",
            detail.provider_key.as_ref().map(ToString::to_string),
        ),
        ("fingerprint", detail.fingerprint.clone()),
        (
            "HTTP status",
            detail.response_code.map(|code| code.to_string()),
        ),
    ];
    lines.extend(
        stored
            .into_iter()
            .filter_map(|(name, value)| Some(fact(name, value?))),
    );
    if let Some(owner) = &detail.ref_owner {
        lines.push(Line::new(
            Role::Critical,
            format!("!! payment {owner} has the same provider id"),
        ));
    }
    if detail.siblings.is_empty() {
        lines.push(fact("same order", "no other payment".into()));
    }
    for sibling in &detail.siblings {
        let money = sibling
            .money
            .as_ref()
            .map_or_else(|| "amount not known".into(), ToString::to_string);
        let mut text = format!("{} {} {money}", sibling.payment, sibling.status);
        if world.has_records() {
            text = format!("{text} under {}/{}", sibling.scope, sibling.key);
        }
        lines.push(fact("same order", text));
    }
    lines
}

/// Returns the record's raw data as JSON lines.
pub fn raw_lines(world: &World, id: &RecordId) -> Vec<Line> {
    let text = match (world.records.get(id), world.record(id)) {
        (Some(facts), _) => serde_json::to_string_pretty(facts),
        (None, Some(record)) => serde_json::to_string_pretty(record),
        (None, None) => Ok("nothing was read".to_owned()),
    };
    let text = text.unwrap_or_else(|error| error.to_string());
    text.lines()
        .map(|line| Line::plain(format!("   {}", safe_value(line))))
        .collect()
}
