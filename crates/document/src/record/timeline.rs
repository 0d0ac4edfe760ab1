//! A record's events, oldest first.

use crate::{Document, Text, Tone};
use guard::record_history::RecordWithHistory;
use payments::record::Record;
use payments::time::{Instant, age, format_duration};

pub(super) fn add(page: &mut Document, history: &RecordWithHistory, now: Instant) {
    page.add_section(Text::from("Timeline") + Text::faint(" (UTC)"));
    let Some(entries) = history.timeline.value() else {
        let why = history.timeline.missing_value_reason();
        return page.add_not_known("the timeline", why.unwrap_or("no response"));
    };
    let Some(start) = entries.first().map(|entry| entry.at) else {
        return;
    };
    let clock = if start.date_naive() == now.date_naive() {
        "%H:%M:%S%.3f"
    } else {
        "%m-%d %H:%M:%S%.3f"
    };
    for entry in entries {
        let (tone, mark) = if entry.is_error() {
            (Tone::Caution, " x ")
        } else {
            (Tone::Plain, " ● ")
        };
        let when = format!("{}{:>8}", entry.at.format(clock), since(start, entry.at));
        let lane = Text::strong(Tone::Plain, format!(" {:<10} ", entry.lane));
        let mut what = Text::toned(tone, &entry.what);
        let money = entry.money.as_ref().map(ToString::to_string);
        for more in money.iter().chain(&entry.detail) {
            what = what + format!("  {more}");
        }
        if let Some(id) = &entry.reference
            && !is_own_id(&history.detail.record, id)
        {
            what = what + Text::faint(format!("  {id}"));
        }
        page.add_item(Text::toned(tone, mark) + Text::faint(when) + lane, what);
    }
}

/// The first minute has tenths of a second, because there the order of events matters most.
fn since(start: Instant, at: Instant) -> String {
    let tenths = at.signed_duration_since(start).num_milliseconds() / 100;
    if (0..600).contains(&tenths) {
        format!("+{}.{}s", tenths / 10, tenths % 10)
    } else {
        format!("+{}", format_duration(age(start, at)))
    }
}

fn is_own_id(record: &Record, id: &str) -> bool {
    id == record.id.key.as_str()
        || (record.payment.as_ref()).is_some_and(|payment| payment.as_str() == id)
        || (record.order.as_ref()).is_some_and(|order| order.as_str() == id)
}
