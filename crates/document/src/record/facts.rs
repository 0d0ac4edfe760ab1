//! A record's progress and its stored values.

use std::cmp::Ordering;

use super::RecordPage;
use crate::{Document, INDENT, Text, Tone};
use payments::ids::Holder;
use payments::policy::OperatorContext;
use payments::record::{Record, RecoveryPoint};
use payments::time::{
    Instant, Seconds, age, format_duration, format_time_dated_unless_today, format_timestamp,
    time_until,
};

const STEPS: [&str; 4] = ["created", "provider called", "charged", "done"];

/// Returns how much longer the provider remembers the record's idempotency key, if that is known.
pub fn key_time_left(record: &Record, context: &OperatorContext, at: Instant) -> Option<Seconds> {
    let retention = context
        .provider_guarantees_for_record(record)
        .key_retention?;
    Some(time_until(retention.after(record.first_key_use?), at))
}

impl RecordPage<'_> {
    /// Adds the recovery point of a record that the service has not finished.
    pub fn add_recovery_point(&self, page: &mut Document) {
        if self.record.recovery_point.is_some() && !self.is_done() {
            add_fact(
                page,
                INDENT,
                "recovery point",
                self.record.recovery_point.as_ref(),
            );
        }
    }

    /// Adds how far the service has got, and its last error.
    pub(super) fn add_progress(&self, page: &mut Document, more: &[(String, String)]) {
        if let Some(point) = &self.record.recovery_point {
            add_steps(page, point);
        }
        if self.has_key && !self.is_done() {
            add_fact(page, INDENT, "last error", self.last_error());
        }
        for (name, value) in more {
            add_fact(page, INDENT, name, Some(value));
        }
    }

    fn last_error(&self) -> Option<String> {
        let mut entries = self.history?.timeline.value()?.iter();
        let Some(last) = entries.rfind(|entry| entry.logged().is_none() && entry.is_error()) else {
            return Some("none stored".to_owned());
        };
        let at = format_time_dated_unless_today(last.at, self.at);
        Some(format!("{} at {at}", last.what))
    }

    /// Adds the values that a list has of a record.
    pub fn add_main_facts(&self, page: &mut Document, indent: &str) {
        let record = self.record;
        add_fact(page, indent, "order", self.order_number.as_ref());
        if self.customer.is_some() {
            add_fact(page, indent, "customer", self.customer);
        }
        add_fact(page, indent, "amount", record.money.as_ref());
        add_fact(page, indent, "provider", record.provider.as_ref());
        let id = (record.provider_ref.as_ref()).map_or("none stored", |id| id.as_str());
        add_fact(page, indent, "provider id", Some(id));
        if !self.has_key {
            return;
        }
        let key = key_time_left(record, self.context, self.at).map(|left| match left {
            Seconds(0) => "the provider has forgotten it".to_owned(),
            left => format!("in {}", format_duration(left)),
        });
        add_fact(
            page,
            indent,
            "recovery point",
            record.recovery_point.as_ref(),
        );
        add_fact(page, indent, "attempt", record.attempt.map(|nth| nth.0));
        add_fact(page, indent, "lease", Some(self.describe_lease()));
        add_fact(page, indent, "key expires", key);
    }

    pub(super) fn add_further_facts(&self, page: &mut Document) {
        let record = self.record;
        let detail = self.history.map(|history| &history.detail);
        let with_age = |at| {
            let age = format_duration(age(at, self.at));
            format!("{} ({age} ago)", format_timestamp(at))
        };
        let payment = record.payment.as_ref();
        let stored = [
            (
                "payment",
                payment.map(|id| format!("{id} {}", self.payment_status())),
            ),
            (
                "record",
                self.has_key
                    .then(|| format!("{} {}", record.id, record.status)),
            ),
            (
                "provider key",
                detail.and_then(|detail| Some(detail.provider_key.as_ref()?.to_string())),
            ),
            (
                "fingerprint",
                detail.and_then(|detail| detail.fingerprint.clone()),
            ),
            (
                "HTTP status",
                detail.and_then(|detail| Some(detail.response_code?.to_string())),
            ),
            ("created", Some(with_age(record.created_at))),
            ("key first used", record.first_key_use.map(with_age)),
            (
                "last attempt",
                detail
                    .and_then(|detail| detail.last_attempt_at)
                    .map(with_age),
            ),
            ("changed", Some(with_age(record.changed_at))),
        ];
        for (name, value) in stored.into_iter().filter(|(_, value)| value.is_some()) {
            add_fact(page, INDENT, name, value);
        }
        for sibling in detail.iter().flat_map(|detail| &detail.siblings) {
            let mut words = vec![sibling.payment.to_string(), sibling.status.to_string()];
            words.extend(sibling.money.as_ref().map(ToString::to_string));
            words.extend(sibling.provider_ref.as_ref().map(ToString::to_string));
            if self.has_key {
                words.push(format!("under {}/{}", sibling.scope, sibling.key));
            }
            add_fact(page, INDENT, "same order", Some(words.join(" ")));
        }
    }

    fn describe_lease(&self) -> String {
        let lease = &self.record.lease;
        let holder = lease.holder.as_ref().map_or("nobody", Holder::as_str);
        match lease.until {
            None if lease.holder.is_some() => format!("{holder}, expiry not known"),
            None => "none".to_owned(),
            Some(until) if lease.is_live(self.at) => {
                let until = format_time_dated_unless_today(until, self.at);
                format!("LIVE until {until}, held by {holder}")
            }
            Some(until) => {
                let age = format_duration(age(until, self.at));
                format!("{holder}, expired {age} ago")
            }
        }
    }
}

fn add_fact(page: &mut Document, indent: &str, name: &str, value: Option<impl ToString>) {
    let value = value.map_or_else(|| "not known".to_owned(), |value| value.to_string());
    page.add_item(Text::faint(format!("{indent}{name:<14} ")), value);
}

/// Draws the recovery points as a line, and marks those that were reached.
fn add_steps(page: &mut Document, point: &RecoveryPoint) {
    let reached = match point {
        RecoveryPoint::Created => 0,
        RecoveryPoint::ProviderCalled => 1,
        RecoveryPoint::Charged => 2,
        RecoveryPoint::Done => STEPS.len(),
        RecoveryPoint::Unrecognised(_) => return,
    };
    let (mut marks, mut names) = (Text::default(), Text::default());
    for (place, name) in STEPS.into_iter().enumerate() {
        let (tone, mark, way) = match place.cmp(&reached) {
            Ordering::Less => (Tone::Plain, "●", Text::from("━".repeat(name.len() + 2))),
            Ordering::Equal => (Tone::Caution, "◉", Text::faint("╌".repeat(name.len() + 2))),
            Ordering::Greater => (Tone::Faint, "○", Text::faint("╌".repeat(name.len() + 2))),
        };
        marks = marks + Text::toned(tone, mark);
        if place + 1 < STEPS.len() {
            marks = marks + way;
        }
        names = names + Text::toned(tone, format!("{name}   "));
    }
    page.add_item(INDENT, marks);
    page.add_item(INDENT, names);
}
