//! Turns an entry of a record's timeline into an arrow or a marker.

use super::{
    CLIENT_LANE_NAME, DiagramArrowOrMarker, DiagramColourRole, RECORD_LANE_NAME,
    SequenceDiagramEvent,
};
use payments::payment::PaymentStatus;
use payments::timeline::{TimelineEntry, TimelineEvent};

/// The lane of the service where a row names no pod.
const API_LANE_NAME: &str = "API";

impl SequenceDiagramEvent {
    pub(super) fn of_entry(entry: &TimelineEntry, provider: &str) -> Self {
        let label = label(entry);
        Self {
            at: entry.at,
            way: way(entry, provider),
            words: match &entry.money {
                Some(money) => format!("{label} {money}"),
                None => label,
            },
            tone: tone(entry),
            times: 1,
        }
    }
}

fn way(entry: &TimelineEntry, provider: &str) -> DiagramArrowOrMarker {
    use DiagramArrowOrMarker::{Arrow, At, Lost};
    let service = |pod: &Option<String>| pod.as_deref().unwrap_or(API_LANE_NAME).to_owned();
    let to_record = |from: &str| Arrow(from.to_owned(), RECORD_LANE_NAME.to_owned());
    let at_record = At(RECORD_LANE_NAME.to_owned());
    let Some(event) = &entry.event else {
        return at_record;
    };
    match event {
        TimelineEvent::Request { pod, .. } => Arrow(CLIENT_LANE_NAME.to_owned(), service(pod)),
        TimelineEvent::Response { pod, .. } => Arrow(service(pod), CLIENT_LANE_NAME.to_owned()),
        TimelineEvent::CallSent { pod, .. } => Arrow(service(pod), provider.to_owned()),
        TimelineEvent::CallEnded { pod, .. } if entry.is_error() => {
            Lost(provider.to_owned(), service(pod))
        }
        TimelineEvent::CallEnded { pod, .. } => Arrow(provider.to_owned(), service(pod)),
        TimelineEvent::Webhook { .. } | TimelineEvent::Settled { .. } => to_record(provider),
        TimelineEvent::Logged(row) => to_record(row.operator.as_deref().unwrap_or("operator")),
        TimelineEvent::LeaseTaken { worker: by, .. } | TimelineEvent::Change { by, .. } => {
            by.as_deref().map_or(at_record, to_record)
        }
        TimelineEvent::LeaseExpired | TimelineEvent::Outbox { .. } => at_record,
    }
}

/// An arrow shows who sent what, so its label is shorter than the line of the timeline.
fn label(entry: &TimelineEntry) -> String {
    match &entry.event {
        Some(TimelineEvent::Request { target, .. }) if !target.is_empty() => target.clone(),
        Some(TimelineEvent::Response {
            status: Some(status),
            is_replayed,
            ..
        }) => {
            let replayed = if *is_replayed { " (replayed)" } else { "" };
            format!("{status}{replayed}")
        }
        Some(TimelineEvent::CallSent { purpose, key, .. }) => match key {
            Some(key) => format!("{purpose}, key {key}"),
            None => purpose.clone(),
        },
        Some(TimelineEvent::LeaseTaken {
            attempt: Some(attempt),
            worker: Some(_),
        }) => format!("lease, attempt {attempt}"),
        Some(_) | None => entry.what.clone(),
    }
}

fn tone(entry: &TimelineEntry) -> DiagramColourRole {
    match &entry.event {
        Some(TimelineEvent::Response { status, .. }) if !matches!(status, Some(200..=299)) => {
            DiagramColourRole::Caution
        }
        Some(TimelineEvent::LeaseExpired) => DiagramColourRole::Caution,
        Some(TimelineEvent::CallEnded { .. }) if entry.is_error() => DiagramColourRole::Bad,
        Some(TimelineEvent::Change { to: Some(to), .. })
            if PaymentStatus::from(to.as_str()) == PaymentStatus::Unknown =>
        {
            DiagramColourRole::Unknown
        }
        Some(TimelineEvent::Logged(_)) => DiagramColourRole::Person,
        Some(_) | None => DiagramColourRole::Plain,
    }
}
